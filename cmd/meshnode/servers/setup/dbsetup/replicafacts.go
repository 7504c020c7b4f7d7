package dbsetup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

// ReplicaFacts describes a server as a member of a replica set.
type ReplicaFacts struct {
	Set, Member  string // the names in its settings, if it has any
	IsMember     bool   // its units say so, even if its disk is gone
	IsRunning    bool   // a Redis and its Sentinel
	IsPrimary    bool
	HasLostFiles bool   // of a Redis that still runs
	DataVersion  string // empty without data
	// Versions must be equal on all members. ICU and the C library decide the order of text in indexes.
	Versions   map[string]string
	Extensions []string
	Parameters map[string]string // of a running instance
	FreeMiB    uint64
}

// parametersQuery reads the settings that Patroni would replace by its own defaults.
const parametersQuery = `select json_build_object('IsPrimary', not pg_is_in_recovery(), 'Parameters', json_object_agg(name, setting))
	from pg_settings where name in ('max_connections', 'max_locks_per_transaction', 'max_prepared_transactions', 'max_worker_processes',
	'max_wal_senders', 'max_replication_slots', 'track_commit_timestamp', 'wal_level')`

func (m Manager) installPatroni(ctx context.Context, _ Replica) error {
	err := m.installEngine(ctx, spec.Postgres)
	if err != nil ||
		(stat.Exists("/usr/bin/patroni") && stat.Exists("/usr/bin/etcd") && stat.Exists("/usr/bin/etcdctl")) {
		return err
	}
	m.System.Report("installing Patroni and etcd")
	_ = m.System.RunApt(ctx, "update") // a single unreachable repository fails it
	packages := []string{"python3-etcd", "patroni", "etcd-client"}
	if stat.Exists("/usr/bin/etcd") {
		return m.installPackage(ctx, packages...)
	}
	return m.installWithoutUnit(ctx, "etcd", append(packages, "etcd-server")...)
}

func readMemberNames() (set, member string) {
	var s struct{ Scope, Name string }
	text, _ := os.ReadFile(patroniFile)
	_ = json.Unmarshal(text, &s) // a server without that file is no member
	return s.Scope, s.Name
}

// InspectReplica returns what this server has of a replica set.
func (m Manager) InspectReplica(ctx context.Context, r Replica) (f ReplicaFacts, _ error) {
	if r.isRedis() {
		return m.inspectRedis(ctx, r), nil
	}
	f.Set, f.Member = readMemberNames()
	f.IsMember = stat.MayExist(patroniDropIn)
	f.DataVersion, _ = readDataVersion()
	if findPostgres() == "" {
		return f, nil
	}
	row, _ := m.System.Run(ctx, "timeout", "10", filepath.Join(findPostgres(), "psql"), "-XAtw", "-U", "postgres",
		"-h", spec.PostgresSocketFolder, "-p", fmt.Sprint(spec.PostgresPort), "-c", parametersQuery)
	_ = json.Unmarshal([]byte(row), &f) // it need not run
	version := cmp.Or(f.DataVersion, findNewestVersion())
	find := func(pattern string, command ...string) string {
		out, _ := m.System.Run(ctx, command[0], command[1:]...)
		match := regexp.MustCompile(pattern).FindStringSubmatch(out)
		if match == nil {
			return "none"
		}
		return match[1]
	}
	f.Versions = map[string]string{"PostgreSQL": version, "the CPU": runtime.GOARCH,
		"ICU":           find(`libicui18n\.so\.(\d+)`, "ldd", formatProgramFolder(version)+"/postgres"),
		"the C library": find(`(\d+\.\d+)`, "getconf", "GNU_LIBC_VERSION"),
		"etcd":          find(`(\d+\.\d+)`, "dpkg-query", "-Wf", "${Version}", "etcd-server"),
		"Patroni":       find(`(\d+)\.`, "dpkg-query", "-Wf", "${Version}", "patroni")}
	files, _ := filepath.Glob("/usr/share/postgresql/" + version + "/extension/*.control")
	for _, file := range files {
		f.Extensions = append(f.Extensions, strings.TrimSuffix(filepath.Base(file), ".control"))
	}
	f.FreeMiB = measureDatabasesDisk()
	return f, nil
}

func measureDatabasesDisk() (freeMiB uint64) {
	if stat.Exists(spec.DatabasesFolder) {
		return measureFreeMiB(spec.DatabasesFolder)
	}
	return measureFreeMiB(filepath.Dir(spec.DatabasesFolder))
}
