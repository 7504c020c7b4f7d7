package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/spec"
)

// restoreCase describes the restore of a snapshot in which the app "db" is pinned to the server "old".
type restoreCase struct {
	rule     spec.Placement // of db in the snapshot, besides total and pinned
	pinnedTo string         // db's server in the live cluster; "" = there is no db
	members  []api.MemberStatus
	noFiles  bool     // the snapshot has no shared files
	withWeb  bool     // the snapshot also has the app web, which runs everywhere and has shared paths
	missing  []string // what the snapshot lacks
	secrets  []string // certificate hosts in the snapshot; the node refuses a.test

	code   int
	calls  string // the expected changes, in order
	stderr string
}

func server(name, status, zone string) api.MemberStatus {
	return api.MemberStatus{Node: name, Status: status, Zone: zone}
}

func (tc restoreCase) cluster(node string) spec.Cluster {
	c := spec.Cluster{ID: "c1", Index: 42, Apps: spec.NewApps(map[string]spec.App{})}
	db := spec.App{Name: "db", Command: []string{"/bin/db"}, Dir: "/srv"}.WithDefaults()
	db.Placement = tc.rule
	db.Placement.Total, db.Placement.Pinned, db.Release, db.Placed = 1, true, 1, map[string]int{node: 1}
	db.Bundle = spec.Bundle{Project: "shop", Name: strings.Repeat("a", 64), SharedPaths: []string{"data"}}
	if node != "" {
		c.Apps = c.Apps.With("db", db)
	}
	return c
}

func (tc restoreCase) snapshot(t *testing.T) []byte {
	t.Helper()
	state := tc.cluster("old")
	state.Apps, state.Secrets = state.Apps.With("job", kept("c1").Apps.Get("job")), make(map[string]spec.Secret)
	if web := state.Apps.Get("db"); tc.withWeb {
		web.Name, web.Placement, web.Placed = "web", spec.App{}.WithDefaults().Placement, nil
		state.Apps = state.Apps.With("web", web)
	}
	for _, host := range tc.secrets {
		state.Secrets[spec.ImportedPrefix+host] = spec.Secret{Text: "sealed:a"}
	}
	var file bytes.Buffer
	w := backup.NewWriter(&file)
	w.Summary.Missing = tc.missing
	err := w.AddBytes(backup.Configuration, frameOf(t, state))
	if !tc.noFiles {
		err = errors.Join(err, w.AddBytes(backup.SharedName("old", "shop")+"/data", []byte("orders")))
	}
	if err = errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// serveRestore starts a fake node that also accepts files and certificates. Servers in the zone "full" have no disk space.
func serveRestore(t *testing.T, term *terminal, f *fakeNode) {
	t.Helper()
	files := api.OpRestoreShared.Handle(func(_ context.Context, r api.Request, in io.Reader, out io.Writer) error {
		if slices.ContainsFunc(f.status.Members, func(m api.MemberStatus) bool { return m.Node == r.Param("node") && m.Zone == "full" }) {
			return api.Errorf(api.CodeFailed, "", "no space left on device")
		}
		f.note("files to", r.Param("node"))
		_, err := io.Copy(io.Discard, in)
		restored := backup.Path{Project: "shop", Name: "data", State: backup.Restored}
		return errors.Join(err, json.NewEncoder(out).Encode(backup.Result{Paths: []backup.Path{restored}}))
	})
	records := api.OpRestoreRecords.Handle(func(_ context.Context, _ api.Request, in api.RestoredRecords) (api.None, error) {
		host := strings.TrimPrefix(slices.Collect(maps.Keys(in.Secrets))[0], spec.ImportedPrefix)
		if host == "a.test" {
			return api.None{}, api.Errorf(api.CodeInvalid, "", "it has another key")
		}
		f.note("certificate", host)
		return api.None{}, nil
	})
	l, err := net.Listen("unix", filepath.Join(term.dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	node := api.NewServer(api.Options{Routes: append(f.routes(), files, records), Access: api.Access{Caller: api.SocketCaller}})
	served := make(chan error, 1)
	go func() { served <- node.Serve(l) }()
	t.Cleanup(func() {
		if err := errors.Join(node.Close(), <-served); err != nil {
			t.Error(err)
		}
	})
}

func (tc restoreCase) run(t *testing.T) {
	t.Helper()
	f, term := &fakeNode{status: api.Status{Members: tc.members}}, offline(t)
	f.snapshot = api.Snapshot{Current: true, State: frameOf(t, tc.cluster(tc.pinnedTo))}
	serveRestore(t, term, f)
	if err := os.WriteFile(filepath.Join(term.dir, "b.snap"), tc.snapshot(t), 0o600); err != nil {
		t.Fatal(err)
	}
	code := term.run(t, "snapshot restore -yes b.snap")
	if calls := strings.Join(f.asked, ", "); code != tc.code || calls != tc.calls || !strings.Contains(term.errs.String(), tc.stderr) {
		t.Errorf("exit %d after %q; want %d after %q, and %q in:\n%s", code, calls, tc.code, tc.calls, tc.stderr, term.errs)
	}
}

func TestRestoreKeepsPinnedAppsWithTheirFiles(t *testing.T) {
	a, b, inB := server("a", "alive", "za"), server("b", "alive", "zb"), spec.Placement{Zone: "zb"}
	tagged, idle, left := b, a, server("old", "left", "")
	tagged.Tags, idle.NoWorkers = map[string]string{"disk": "ssd"}, true
	type servers = []api.MemberStatus
	const toB, command = "files to b, start db, start job", "meshnode change db -only db -on-node "
	for name, tc := range map[string]restoreCase{
		"zone":       {rule: inB, members: servers{a, b}, calls: toB},
		"tag":        {rule: spec.Placement{Tags: tagged.Tags}, members: servers{a, tagged}, calls: toB},
		"none fits":  {rule: inB, members: servers{a}, code: exitRefused, stderr: "no server may take the place of old"},
		"no workers": {members: servers{idle}, code: exitRefused, stderr: "no server may take the place of old"},
		"same name":  {rule: inB, members: servers{server("old", "alive", "za"), b}, code: exitRefused, stderr: "old may not run db"},
		"lost":       {pinnedTo: "old", members: servers{left, b}, calls: toB, stderr: `["b"]`},
		"lost, named": {pinnedTo: "old", rule: spec.Placement{Nodes: []string{"old"}}, members: servers{left, b}, calls: toB,
			stderr: `["old"] -> ["b"]`},
		"lost, bare": {pinnedTo: "old", noFiles: true, members: servers{left, b}, code: exitFailed, calls: "start job",
			stderr: command + "b"},
		"moved": {pinnedTo: "b", members: servers{left, a, b}, calls: "files to b, start job, reload db"},
		"elsewhere": {pinnedTo: "b", members: servers{server("old", "alive", ""), b}, code: exitFailed, calls: "files to old, start job",
			stderr: command + "old"},
	} {
		t.Run(name, tc.run)
	}
}

func TestRestoreGoesOnAfterAGap(t *testing.T) {
	a := server("a", "alive", "")
	type servers = []api.MemberStatus
	for name, tc := range map[string]restoreCase{
		"down":     {members: servers{server("old", "failed", ""), a}, calls: "start job", stderr: "db is pinned to old"},
		"unpinned": {members: servers{server("old", "failed", ""), a}, withWeb: true, calls: "start job", stderr: "shared paths on old"},
		"full":     {members: servers{server("old", "alive", "full"), a}, calls: "start job", stderr: "no space left on device"},
		"snapshot": {members: servers{a}, missing: []string{"a file"}, calls: "files to a, start db, start job", stderr: "lacks a file"},
		"certificate": {members: servers{a}, secrets: []string{"a.test", "b.test"}, stderr: "a.test",
			calls: "certificate b.test, files to a, start db, start job"},
	} {
		tc.code = exitFailed
		t.Run(name, tc.run)
	}
}

func TestRestoreResumesOffSiteBackupsLast(t *testing.T) {
	for _, tc := range []struct{ cluster, flags, calls string }{
		{"c2", "", "start job, start web, certificate backup_bucket"},
		{"c2", "-rehearsal ", "start job, start web"},
		{"c1", "", "start job, start web"}, // somebody has turned them off
	} {
		saved := kept("c1")
		saved.Settings, saved.Secrets = nil, map[string]spec.Secret{spec.SettingBackupBucket: {Text: "sealed:a"}}
		f, term := &fakeNode{}, offline(t)
		f.snapshot = api.Snapshot{Current: true, State: frameOf(t, spec.Cluster{ID: tc.cluster, Index: 1})}
		serveRestore(t, term, f)
		err := os.WriteFile(term.path("b.snap"), frameOf(t, saved), 0o600)
		if err != nil {
			t.Fatal(err)
		}
		code := term.run(t, "snapshot restore -yes "+tc.flags+"b.snap")
		if calls := strings.Join(f.asked, ", "); code != exitDone || calls != tc.calls {
			t.Errorf("%+v: exit %d after %q\n%s", tc, code, calls, term.errs)
		}
	}
}
