package random_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// TestNoConfirmedWriteIsLost runs operations and faults while a client writes to an app with undeclared files and SQLite rows. Without
// flags it runs the quick operations once each.
func TestNoConfirmedWriteIsLost(t *testing.T) { runJournal(t, 1) }

// The same holds for an app on all cores of one server, which has no file that it replaces.
func TestNoWriteOfSeveralWorkersIsLost(t *testing.T) { runJournal(t, 2) }

func runJournal(t *testing.T, workers int) {
	lab.Beside(t)
	next := *seed
	if suite.Full() && next == 0 {
		next = uint64(time.Now().Unix())
	}
	j := startJournal(t, rand.New(rand.NewPCG(next, 0)), workers)
	ctx, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() { j.writeEntries(ctx) })
	operations, done := j.listOperations(), make(map[string]int)
	run := func(name string) {
		t.Logf("seed %d: %s", next, name)
		operations[name]()
		done[name]++
		j.checkEntries()
	}
	j.checkEntries()
	for name := range strings.FieldsSeq("snapshot deploy broken move rollback") {
		run(name)
	}
	names := slices.Sorted(maps.Keys(operations))
	for begun := time.Now(); suite.Full() && time.Since(begun) < *duration/6; {
		run(names[j.random.IntN(len(names))])
	}
	t.Logf("%d confirmed writes, over %v", len(j.listConfirmed()), done)
}

type journal struct {
	suite.Shop
	lab      *lab.Lab
	nodes    []*lab.Node
	random   *rand.Rand
	releases int
	workers  int

	mu        sync.Mutex // guards confirmed
	confirmed []string
}

func startJournal(t *testing.T, random *rand.Rand, workers int) *journal {
	t.Helper()
	program, err := os.ReadFile(lab.App(t, "journal.py"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat("/usr/bin/python3"); err != nil {
		t.Skip("no /usr/bin/python3: apt-get install python3")
	}
	j := &journal{lab: lab.New(t, 3), random: random, workers: workers}
	j.nodes = j.lab.Cluster("-cores", "2")
	j.Shop = suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), "journal"), N: j.nodes[0]}
	j.Write("journal.py", string(program))
	if workers > 1 {
		j.placeOn(j.nodes[1].Name)
		j.deployNext()
		return j
	}
	j.Write("index.json", "[]")
	j.Write("meshnode.yaml", "apps: [{ name: journal, script: journal.py, interpreter: /usr/bin/python3, total: 1, listen: 8080 }]")
	j.deployNext()
	suite.AwaitOutput(t, j.N, `"pinned": true`, "describe", "journal", "-json")
	return j
}

func (j *journal) placeOn(server string) {
	j.Write("meshnode.yaml", "apps: [{ name: journal, script: journal.py, interpreter: /usr/bin/python3, instances: max, listen: 8080, "+
		"on: { node: "+server+" } }]")
}

func (j *journal) deployNext() {
	j.releases++
	j.Write("VERSION", fmt.Sprint(j.releases))
	j.Deploy(0, "-settle", "0")
}

func (j *journal) listOperations() map[string]func() {
	return map[string]func(){
		"deploy": j.deployNext,
		"broken": func() {
			j.Write("VERSION", "broken")
			j.Deploy(2)
		},
		"rollback": func() {
			j.deployNext()
			j.checkEntries()
			j.N.Must("rollback", "journal")
		},
		"recreate": func() {
			j.N.Must("delete", "journal")
			j.deployNext()
		},
		"reload":   func() { j.N.Must("reload", "journal") },
		"snapshot": func() { j.N.Must("snapshot", "save", filepath.Join(j.T.TempDir(), "snapshot")) },
		"move": func() {
			from, _ := j.findWorker()
			to := j.nodes[(from+1+j.random.IntN(2))%3].Name
			r := j.N.RunLong(j.Dir, "data", "move", "journal", "-to", to)
			if r.Code != 0 {
				j.T.Fatal(r.Err)
			}
			if j.workers > 1 {
				j.placeOn(to)
			}
		},
		"kill-worker": func() {
			_, pid := j.findWorker()
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
				j.T.Fatal(err)
			}
		},
		"kill-server": func() {
			i, _ := j.findWorker()
			j.nodes[i].Kill()
			j.nodes[i].Restart()
			j.N.Voters(time.Minute, 3, 3)
		},
		"upgrade": func() {
			i, _ := j.findWorker()
			j.nodes[i].Must("upgrade", lab.Binary(j.T))
			j.N.Voters(time.Minute, 3, 3)
		},
	}
}

func (j *journal) findWorker() (node, pid int) {
	lab.Eventually(j.T, time.Minute, func() error {
		workers, err := j.N.Workers()
		if err != nil || len(workers) != j.workers || workers[0].PID == 0 {
			return fmt.Errorf("want %d workers: %+v, %w", j.workers, workers, err)
		}
		node, pid = slices.IndexFunc(j.nodes, func(n *lab.Node) bool { return n.Name == workers[0].Node }), workers[0].PID
		return nil
	})
	return node, pid
}

func (j *journal) writeEntries(ctx context.Context) {
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for id := 0; ctx.Err() == nil; id++ {
		<-pace.C
		answer, _ := traffic.AskSite(ctx, j.lab, j.nodes[id%3].URL(8080, fmt.Sprint("/write/", id)), "") // a fault may refuse it
		if answer == "stored" {
			j.mu.Lock()
			j.confirmed = append(j.confirmed, fmt.Sprint(id))
			j.mu.Unlock()
		}
	}
}

func (j *journal) listConfirmed() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.confirmed)
}

// checkEntries waits for further writes, and then expects all that were ever confirmed.
func (j *journal) checkEntries() {
	var confirmed, stored []string
	before := len(j.listConfirmed())
	lab.Eventually(j.T, time.Minute, func() error {
		confirmed = j.listConfirmed()
		answer, err := traffic.AskSite(j.T.Context(), j.lab, j.N.URL(8080, "/read"), "")
		if err != nil || !strings.HasPrefix(answer, "entries") {
			return fmt.Errorf("the app answers %.100q: %w", answer, err)
		}
		stored = slices.Sorted(strings.FieldsSeq(answer))
		return suite.AtLeast(len(confirmed), before+10)
	})
	for _, id := range confirmed {
		_, found := slices.BinarySearch(stored, id)
		if !found {
			j.T.Fatalf("entry %s is lost; %d were confirmed, and the app has %d", id, len(confirmed), len(stored)-1)
		}
	}
}
