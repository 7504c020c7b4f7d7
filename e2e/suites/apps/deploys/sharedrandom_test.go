package deploys

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

var sharedSeed = flag.Uint64("shared-seed", 48, "the sequence of TestSharedPathsKeepEveryWrite")

// store is an app of testdata/stores, and the writes that it has confirmed.
type store struct {
	name, keys   string
	port         int
	narrow, wide string // alternative shared paths: the data itself, or its parent folder
	shared       string

	mu        sync.Mutex
	confirmed []string
}

// stores is a project that keeps data in three ways on one server.
type stores struct {
	suite.Shop
	lab     *lab.Lab
	random  *rand.Rand
	all     []*store
	stopLog string // file in which the notes app confirms writes made during shutdown
	version int
}

func newStores(t *testing.T) *stores {
	t.Helper()
	lab.NeedNode(t)
	_, lowdbErr := os.Stat(lab.App(t, "node_modules/lowdb/lib/node.js"))
	if _, err := exec.LookPath("python3"); err != nil || lowdbErr != nil {
		t.Skip("needs python3 and lowdb: run .ci/setup")
	}
	l := lab.New(t, 1)
	s := &stores{Shop: *newShop(t, l.Cluster()[0]), lab: l, random: rand.New(rand.NewPCG(*sharedSeed, 1)),
		stopLog: fixture.WriteFile(t, filepath.Join(t.TempDir(), "confirmed"), ""), all: []*store{
			{name: "notes", keys: "script: notes.mjs, instances: 1", port: 3000, narrow: "notes/db.json", wide: "notes"},
			{name: "uploads", keys: "script: uploads.js, instances: 2", port: 3001, narrow: "public/uploads", wide: "public"},
			{name: "rows", keys: "script: rows.py, interpreter: python3, instances: 2", port: 3002, narrow: "rows/app.db", wide: "rows"}}}
	err := os.CopyFS(s.Dir, os.DirFS(lab.Path(t, "e2e/suites/apps/deploys/testdata/stores")))
	for _, name := range []string{"node_modules/lowdb", "node_modules/steno"} {
		err = errors.Join(err, os.CopyFS(filepath.Join(s.Dir, name), os.DirFS(lab.App(t, name))))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// writeRelease writes a new version. If suffix is "-breaks-NAME", the app NAME fails to start.
func (s *stores) writeRelease(suffix string) {
	s.version++
	s.Write("VERSION", fmt.Sprint(s.version, suffix))
	file := "apps:\n"
	for _, app := range s.all {
		order := "start-first"
		if app.name == "notes" && app.shared == app.wide { // two workers of lowdb cannot share a folder
			order = "stop-first"
		}
		file += fmt.Sprintf("  - { name: %s, %s, port: %d, shared_paths: [%s], env: { CONFIRMED_AT_STOP: %s },\n"+
			"      rollout: { watch: 0, order: %s } }\n", app.name, app.keys, app.port, app.shared, s.stopLog, order)
	}
	s.Write("meshnode.yaml", file)
}

// write sends writes to an app, one after the other, until ctx ends.
func (s *stores) write(ctx context.Context, app *store) {
	for i := 0; ctx.Err() == nil; i++ {
		body, _ := traffic.AskSite(ctx, s.lab, s.N.URL(app.port, fmt.Sprint("/", i)), "any.test") // a failed write promises nothing
		if body != "saved" {
			time.Sleep(20 * time.Millisecond) // back off while the server is down
			continue
		}
		app.confirm(fmt.Sprint(i))
	}
}

func (app *store) confirm(writes ...string) (all []string) {
	app.mu.Lock()
	defer app.mu.Unlock()
	app.confirmed = append(app.confirmed, writes...)
	return slices.Clone(app.confirmed)
}

// check waits until no deploy is in progress, verifies that every confirmed write is present, and returns their number.
func (s *stores) check(after string) (writes int) {
	lab.Eventually(s.T, time.Minute, func() error {
		if status, err := s.N.Status(); err != nil || len(status.Deployments) > 0 {
			return fmt.Errorf("after %s a deployment is open: %w", after, err)
		}
		return nil
	})
	suite.Ready(s.T, s.N, 5, time.Minute)
	for _, app := range s.all {
		want, body := app.confirm(), ""
		if atStop, _ := os.ReadFile(s.stopLog); app.name == "notes" {
			want = append(want, strings.Fields(string(atStop))...)
		}
		lab.Eventually(s.T, 30*time.Second, func() (err error) {
			body, err = traffic.AskSite(s.T.Context(), s.lab, s.N.URL(app.port, "/"), "any.test")
			return err
		})
		present := make(map[string]bool)
		for write := range strings.FieldsSeq(body) {
			present[write] = true
		}
		writes += len(want)
		if lost := slices.DeleteFunc(want, func(write string) bool { return present[write] }); len(lost) > 0 {
			s.T.Fatalf("after %s, %s has lost %d writes, such as %s; it answers %.100q", after, app.name, len(lost), lost[0], body)
		}
	}
	return writes
}

func (s *stores) randomApp() *store { return s.all[s.random.IntN(len(s.all))] }

// changePaths widens or narrows the shared path of an app.
func (s *stores) changePaths() {
	if app := s.randomApp(); app.shared == app.narrow {
		app.shared = app.wide
	} else {
		app.shared = app.narrow
	}
}

func (s *stores) deploy() {
	s.writeRelease("")
	s.Deploy(0, "-settle", "0")
}

func (s *stores) deployBroken() {
	s.writeRelease("-breaks-" + s.randomApp().name)
	s.Deploy(2, "-settle", "0")
}

// interruptDeploy begins a deploy, and calls fault at a random moment of it.
func (s *stores) interruptDeploy(fault func()) {
	s.writeRelease("")
	s.Deploy(0, "-detach")
	time.Sleep(time.Duration(s.random.IntN(500)) * time.Millisecond)
	fault()
}

// restoreOldFile replaces the shared file as an operator restoring a backup would. The replacement has an old modification time and one
// more note.
func (s *stores) restoreOldFile() {
	s.N.Must("stop", "notes")
	path, note, notes := filepath.Join(s.N.Dir, "shared/notes/notes/db.json"), fmt.Sprint("restored-", s.random.Uint32()), []string{}
	text, err := os.ReadFile(path)
	err = errors.Join(err, json.Unmarshal(text, &notes))
	text, marshalErr := json.Marshal(append(notes, note))
	backup := fixture.WriteFile(s.T, path+".backup", string(text))
	if err = errors.Join(err, marshalErr, os.Chtimes(backup, time.Time{}, time.Unix(1, 0)), os.Rename(backup, path)); err != nil {
		s.T.Fatal(err)
	}
	s.all[0].confirm(note)
	s.N.Must("start", "-settle", "0", "notes")
}

func (s *stores) killServer() {
	s.N.SignalAll(syscall.SIGKILL)
	s.N.Kill()
	s.N.Restart()
	s.N.Voters(time.Minute, 1, 1)
}

func (s *stores) killNode() {
	oldPID := s.N.Inner()
	_ = syscall.Kill(oldPID, syscall.SIGKILL) // on failure, the wait below times out
	lab.Eventually(s.T, time.Minute, func() error { return suite.Gone(oldPID) })
	s.N.Voters(time.Minute, 1, 1)
}

func (s *stores) killWorker() {
	workers, err := s.N.Workers()
	if err != nil {
		s.T.Fatal(err)
	}
	if pid := workers[s.random.IntN(len(workers))].PID; pid > 0 {
		_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		lab.Eventually(s.T, time.Minute, func() error { return suite.Gone(pid) })
	}
}

func (s *stores) restartServer() {
	if err := s.N.Stop(time.Minute); err != nil {
		s.T.Fatal(err)
	}
	s.N.Restart()
	s.N.Voters(time.Minute, 1, 1)
}

// rollBack rolls back, if there is a previous release. A rollback stops an app that the last deploy added (as after a delete), so that app
// is started again.
func (s *stores) rollBack() {
	s.N.Run("rollback", "-force", "notes")
	if status, err := s.N.Status(); err == nil && status.Apps[0].Stopped {
		s.N.Must("start", "-settle", "0", status.Apps[0].App)
	}
}

type operation struct {
	name   string
	weight int
	do     func()
}

func (s *stores) operations() (all []operation) {
	for _, o := range []operation{
		{"deploy", 4, s.deploy},
		{"refused deploy", 2, s.deployBroken},
		{"other shared paths", 4, func() { s.changePaths(); s.deploy() }},
		{"refused shared paths", 3, func() { s.changePaths(); s.deployBroken() }},
		{"rollback", 3, s.rollBack},
		{"cancelled deploy", 1, func() { s.changePaths(); s.interruptDeploy(s.rollBack) }},
		{"reload", 2, func() { s.N.Must("reload", "-settle", "0", s.randomApp().name) }},
		{"delete", 1, func() { s.N.Must("delete", "notes"); s.deploy() }},
		{"restore of an old file", 2, s.restoreOldFile},
		{"killed worker", 2, s.killWorker},
		{"killed node", 1, func() { s.changePaths(); s.interruptDeploy(s.killNode) }},
		{"killed server", 1, func() { s.changePaths(); s.interruptDeploy(s.killServer) }},
		{"restarted server", 1, s.restartServer},
	} {
		all = append(all, slices.Repeat([]operation{o}, o.weight)...)
	}
	return all
}

// No confirmed write to lowdb, SQLite or an upload folder is lost while the project goes through random operations. The first release has
// no shared paths, and the first release that adds them is refused.
func TestSharedPathsKeepEveryWrite(t *testing.T) {
	lab.Beside(t)
	s, count, writes := newStores(t), 20, 0
	if suite.Full() {
		count = 1000
	}
	s.deploy()
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	for _, app := range s.all {
		clients.Go(func() { s.write(ctx, app) })
		app.shared = app.narrow
	}
	for _, do := range []func(){s.deployBroken, s.deploy} {
		do()
		s.check("the first sharing")
	}
	all, done := s.operations(), make(map[string]int)
	for i := range count {
		o := all[s.random.IntN(len(all))]
		o.do()
		done[o.name]++
		writes = s.check(fmt.Sprintf("operation %d, %s", i+1, o.name))
	}
	t.Logf("all %d confirmed writes are there after %d operations: %v", writes, count, done)
	if writes < count {
		t.Error("the apps took hardly any write")
	}
}
