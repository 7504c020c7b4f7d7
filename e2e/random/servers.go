package random

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/e2e/lab"
)

// returning is how long a server may take until it is a member again and its workers are ready: 5 s by the manual, and their start.
const returning = 30 * time.Second

// servers are what operators do to servers.
func servers() []operation {
	return []operation{
		{name: "upgrade", often: 4, on: (*state).up, do: func(w *world, on string, _ *lab.Node) error { return w.verb(w.nodes[on], "upgrade", w.binary) }, then: same, limit: returning},
		{name: "restart-server", often: 2, on: spare, do: restarted, then: same, costs: entered, away: true, limit: returning},
		{name: "stop-server", often: 2, on: spare, do: func(w *world, on string, _ *lab.Node) error { return w.stop(on) },
			then: func(s *state, on string) { s.servers[on] = down }, costs: entered, away: true, limit: returning},
		{name: "start-server", often: 6, on: func(s *state) []string { return s.are(down) }, do: func(w *world, on string, _ *lab.Node) error { w.nodes[on].Restart(); return nil },
			then: func(s *state, on string) { s.servers[on] = up }, limit: returning},
		{name: "drain", often: 2, on: withoutHome, do: drained, then: same, costs: entered, away: true, limit: returning},
		{name: "recover", often: 3, on: last, do: recovered, then: func(s *state, _ string) { s.helped = false },
			costs: anything, away: true, limit: healing},
		{name: "leave", often: 1, on: spare, do: left, then: func(s *state, on string) { s.servers[on] = out }, costs: entered, away: true, limit: returning},
		{name: "join", often: 2, on: outside, do: joined(byKey), then: func(s *state, on string) { s.servers[on] = up }, limit: returning},
		{name: "join-by-token", often: 2, on: outside, do: joined(byToken), then: func(s *state, on string) { s.servers[on] = up }, limit: returning},
	}
}

// spare are the servers of which one may go: the others are a majority.
func spare(s *state) []string {
	if !s.whole() {
		return nil
	}
	return s.up()
}

// withoutHome are the spare servers but that of the pinned app, which would stop.
func withoutHome(s *state) []string {
	return slices.DeleteFunc(spare(s), func(name string) bool { return name == featured("db").home })
}

func drained(w *world, on string, by *lab.Node) error {
	return errors.Join(w.verb(by, "drain", on), w.verb(by, "drain", "-undo", on))
}

// outside are the servers that may join, as long as no member is missing.
func outside(s *state) []string {
	if len(s.are(down)) > 0 {
		return nil
	}
	return s.are(out)
}

// entered: a server that stops in order ends the streams that came in by it after their drain time, and the gap of a worker that runs once is its app's.
func entered(_ string, lost loss) bool { return lost.lasting() || featured(lost.app).once }

func restarted(w *world, on string, _ *lab.Node) error {
	err := w.stop(on)
	w.nodes[on].Restart()
	return err
}

func left(w *world, on string, _ *lab.Node) error {
	w.clients.without(on)
	n, begun := w.nodes[on], time.Now()
	if err := w.verb(n, "leave"); err != nil {
		return err
	}
	code, _, err := n.Exited(stopping - time.Since(begun))
	if err == nil && code != 0 {
		err = fmt.Errorf("%s left with exit code %d", on, code)
	}
	return err
}

// joined has a server join by another one, which lets it in by a variable of its environment. What it knew of a former key is taken away first.
func joined(let func(by *lab.Node) (string, error)) func(*world, string, *lab.Node) error {
	return func(w *world, on string, by *lab.Node) error {
		secret, err := let(by)
		if err != nil {
			return err
		}
		n := w.prepare(w.lab.Host(slices.Index(w.names, on)+1), by.IP)
		old, err := filepath.Glob(filepath.Join(n.Dir, "cluster.key*"))
		if err != nil {
			return err
		}
		for _, path := range old {
			if err := os.Remove(path); err != nil {
				return err
			}
		}
		n.Env = append(n.Env, "MESHNODE_KEY=", secret)
		w.nodes[on] = n
		n.Restart()
		return nil
	}
}

func byKey(by *lab.Node) (string, error) {
	key, err := os.ReadFile(filepath.Join(by.Dir, "cluster.key"))
	return "MESHNODE_KEY=" + strings.TrimSpace(string(key)), err
}

func byToken(by *lab.Node) (string, error) {
	r := by.Run("token", "create")
	if r.Code != 0 {
		return "", fmt.Errorf("token create ended with exit code %d: %s%s", r.Code, r.Out, r.Err)
	}
	return "MESHNODE_TOKEN=" + strings.TrimSpace(r.Out), nil
}

// last are the servers that can go on alone: the others are two, so that without them there is no majority.
func last(s *state) []string {
	if len(s.are(down)) > 0 || len(s.up()) != 3 {
		return nil
	}
	return s.up()
}

// recovered has the two other servers gone with their disks, the last one go on without them, and new ones come in their places.
func recovered(w *world, on string, _ *lab.Node) error {
	n := w.nodes[on]
	if w.now.helped { // it may have the longest log, and would then be the one to go on
		w.nodes[temporary].Kill()
	}
	var gone []string
	for _, name := range w.now.up() {
		if name != on {
			w.clients.without(name)
			w.nodes[name].Kill()
			gone = append(gone, name)
			if err := os.RemoveAll(w.nodes[name].Dir); err != nil {
				return err
			}
		}
	}
	for begun := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		err := w.verb(n, "recover", "-lost", strings.Join(gone, ","), "-yes")
		if err == nil {
			break
		}
		if exitCode(err) != refusedCode || time.Since(begun) > healing {
			return err
		}
	}
	for _, name := range gone {
		if err := joined(byKey)(w, name, n); err != nil {
			return err
		}
	}
	return nil
}
