package cli

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/cmd/meshnode/database"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/restore"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
)

func snapshotVerb() verb {
	return verb{
		name: "snapshot", args: "save|inspect|decrypt|restore <file>",
		brief: "back up the cluster to one file, or inspect or restore a backup",
		more: []string{
			"save writes apps with their data, databases, settings, secrets, certificates and operators,",
			"encrypted with the cluster key; - is standard output.",
			"inspect shows no variables. It reads configuration.bin of a data folder too.",
			"decrypt writes the snapshot to standard output as a tar archive, to take single files from it.",
			"restore shows what would change, asks, and then resets apps and settings to those in the file.",
			"Other apps stay, and so do existing files and databases, the servers and the rules for joining.",
			"In place of a file, all but save take the URL of backup_bucket.",
		},
		examples: []string{"meshnode snapshot save backup.snap", "meshnode snapshot inspect backup.snap",
			"meshnode snapshot decrypt backup.snap | tar -tf -", "meshnode snapshot restore backup.snap"},
		declare: func(fs *flag.FlagSet) action {
			s := &snapshotFlags{changeFlags: declareChange(fs)}
			fs.BoolVar(&s.force, "force", false, "with save: replace an existing file, if the new one is complete")
			fs.Bool("shared", false, "with save: no effect, since the apps' data is always included")
			fs.BoolVar(&s.isPlain, "plain", false, "with save: do not encrypt the file")
			fs.BoolVar(&s.yes, "yes", false, "with restore: do not ask for confirmation")
			fs.BoolVar(&s.deletesOthers, "delete-others", false, "with restore: delete the apps that are not in the snapshot")
			fs.BoolVar(&s.isRehearsal, "rehearsal", false, "with restore: do not go on with the off-site backups")
			fs.StringVar(&s.keyFile, "key-file", "", "`file` the cluster key the snapshot was saved with, if different")
			fs.StringVar(&s.offSite.Copy, "backup", "", "`name` with a bucket: this backup, instead of the newest")
			fs.BoolVar(&s.partial, "partial", false,
				"with save: leave out app data and databases; with restore: skip secrets that no key opens")
			return s.dispatch
		},
	}
}

type snapshotFlags struct {
	*changeFlags
	force, yes, isPlain, partial bool
	deletesOthers, isRehearsal   bool
	keyFile                      string
	databases                    database.Command
	offSite                      api.DatabaseRequest // its FormerKey is for files too
	lastSetTime                  time.Time           // of the backup in the bucket, if that is the last of its cluster
}

func (s *snapshotFlags) dispatch(ctx context.Context, c *console, in input) (err error) {
	args := slices.Concat(in.args, in.after)
	if len(args) != 2 {
		return usagef("choose save, inspect, decrypt or restore, and name a file")
	}
	s.offSite.FormerKey, err = readFormerKey(c, s.keyFile)
	if err != nil {
		return err
	}
	switch args[0] {
	case "save":
		path := c.path(args[1])
		if args[1] == "-" {
			path = ""
		}
		return s.with(c, func(client *api.Client) error { return s.saveSnapshot(ctx, c, client, path) })
	case "inspect":
		return s.inspect(ctx, c, args[1])
	case "decrypt":
		return s.decrypt(ctx, c, args[1])
	case "restore":
		return s.with(c, func(client *api.Client) error { return s.restoreFrom(ctx, c, client, args[1]) })
	}
	return usagef("%q: choose save, inspect, decrypt or restore, and name a file", args[0])
}

// inspected is the result of snapshot inspect -json.
type inspected struct {
	File     string            `json:"file"`
	Written  time.Time         `json:"written"` // the file's modification time
	Cluster  string            `json:"cluster"`
	Index    uint64            `json:"index"`
	Apps     []inspectedApp    `json:"apps"`
	Settings map[string]string `json:"settings"`
	Lost     []string          `json:"lost"` // servers that were given up
	// ReleaseBytes is the size of the releases' files, compressed.
	ReleaseBytes int64                  `json:"release_bytes"`
	Shared       []restore.SharedFolder `json:"shared"`
	Dumps        []backup.Dump          `json:"databases"` // a bucket has them beside the snapshot
	Missing      []string               `json:"missing"`   // what could not be saved
}

type inspectedApp struct {
	App     string    `json:"app"`
	Release uint64    `json:"release"`
	Since   time.Time `json:"since,omitzero"` // when the release was proposed
	Workers int       `json:"workers"`        // per node; 0 = one per core
	Listen  []string  `json:"listen"`
	Stopped bool      `json:"stopped"`
	Former  int       `json:"former"` // releases in its history (count)
}

func (s *snapshotFlags) inspect(ctx context.Context, c *console, source string) error {
	from, err := s.openToRead(ctx, c, source)
	if err != nil {
		return err
	}
	defer from.Close()
	state, info := from.State, from.Info
	path := from.Name()
	if isBucketURL(source) {
		path = s.offSite.Copy
	}
	out := inspected{File: path, Written: info.ModTime().UTC().Truncate(time.Second), Cluster: state.ID, Index: state.Index, Settings: state.Settings,
		Lost: state.Lost, Apps: []inspectedApp{}}
	for name, app := range state.Apps.All() {
		a := inspectedApp{App: name, Release: app.Release, Workers: app.Workers, Listen: slices.Concat([]string{}, app.Listen, app.Learned), Stopped: app.Stopped, Former: len(state.History[name])}
		if app.Since != 0 {
			a.Since = time.Unix(app.Since, 0).UTC()
		}
		out.Apps = append(out.Apps, a)
	}
	if out.Settings == nil {
		out.Settings = map[string]string{}
	}
	out.Lost, out.Missing = append([]string{}, out.Lost...), append([]string{}, from.Missing...)
	out.ReleaseBytes, out.Shared = from.ReleaseBytes, append([]restore.SharedFolder{}, from.Shared...)
	out.Dumps = append([]backup.Dump{}, from.Dumps...)
	if s.json {
		return c.printJSON(out)
	}
	return c.printText(inspectedText(out))
}

func inspectedText(s inspected) string {
	var b strings.Builder
	var head layout.Table
	head.Row("cluster", s.Cluster)
	head.Row("index", strconv.FormatUint(s.Index, 10))
	head.Row("written", s.Written.Format(time.RFC3339))
	for _, key := range slices.Sorted(maps.Keys(s.Settings)) {
		head.Row("setting", key+"="+s.Settings[key])
	}
	for _, id := range s.Lost {
		head.Row("given up", id)
	}
	if s.ReleaseBytes > 0 {
		head.Row("releases", layout.HumanBytes(uint64(s.ReleaseBytes)))
	}
	for _, f := range s.Shared {
		head.Row("shared", fmt.Sprintf("%s of %s: %s, %s", f.Project, f.Node, layout.Plural(f.Files, "file"),
			layout.HumanBytes(uint64(f.Bytes))))
	}
	for _, dump := range s.Dumps {
		head.Row("database", dump.App+": "+layout.HumanBytes(uint64(dump.Bytes)))
	}
	for _, gap := range s.Missing {
		head.Row("lacks", gap)
	}
	b.WriteString(head.String())
	if len(s.Apps) == 0 {
		b.WriteString("there are no apps in it\n")
		return b.String()
	}
	var t layout.Table
	t.Row("APP", "RELEASE", "SINCE", "WORKERS", "LISTEN")
	for _, a := range s.Apps {
		workers := strconv.Itoa(a.Workers)
		switch {
		case a.Stopped:
			workers = "stopped"
		case a.Workers == 0:
			workers = "max"
		}
		since := "-"
		if !a.Since.IsZero() {
			since = a.Since.Format(time.RFC3339)
		}
		t.Row(a.App, strconv.FormatUint(a.Release, 10), since, workers, layout.OrDash(strings.Join(a.Listen, " ")))
	}
	b.WriteString(t.String())
	return b.String()
}
