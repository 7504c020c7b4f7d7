package random

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/api"
)

// verbs are what operators do to apps and to the cluster's settings.
func verbs() []operation {
	return []operation{
		{name: "reload", often: 4, on: (*state).serving, do: verb("reload"), then: renewed, costs: streamsOf, lasts: true},
		{name: "restart", often: 1, on: (*state).serving, do: verb("restart"), then: renewed, costs: of, lasts: true},
		{name: "apply-several", often: 1, on: groups, do: appliedTogether, then: nextOfEach, costs: streamsOfAny},
		{name: "apply", often: 3, on: (*state).serving, do: applied("apply"), then: next, costs: streamsOf, lasts: true},
		{name: "apply-broken", often: 2, on: breakable, do: refused, then: unserved, costs: streamsOf},
		{name: "try", often: 2, on: shipping, do: tried("promote"), then: next, costs: streamsOf},
		{name: "try-in-vain", often: 1, on: shipping, do: tried("rollback"), then: unserved, between: next, costs: streamsOf},
		{name: "deploy-project", often: 2, on: shipping, do: deployWithStep(false), then: next, costs: streamsOf},
		{name: "deploy-project-broken", often: 2, on: shipping, do: deployWithStep(true), then: unserved, between: next, costs: streamsOf},
		{name: "change", often: 2, on: breakable, do: changeVariable, then: changed, costs: streamsOf, lasts: true},
		{name: "rollback", often: 2, on: withFormer, do: verb("rollback"), then: back, costs: streamsOf, lasts: true},
		{name: "touch", often: 2, on: watching, do: touched, then: same, costs: streamsOf},
		{name: "scale", often: 2, on: scalable, do: scaled, then: func(s *state, on string) { s.change(on, func(a *app) { a.workers = other(a.workers) }) }, costs: streamsOf, lasts: true},
		{name: "stop", often: 1, on: (*state).serving, do: verb("stop"), then: func(s *state, on string) { s.change(on, func(a *app) { a.stopped = true }) }, costs: streamsOf, lasts: true},
		{name: "start", often: 4, on: stopped, do: verb("start"), then: func(s *state, on string) { s.change(on, func(a *app) { a.stopped = false }) }, lasts: true},
		{name: "delete", often: 1, on: (*state).serving, do: verb("delete"), then: func(s *state, on string) { delete(s.apps, on) }, costs: streamsOf, lasts: true},
		{name: "create", often: 4, on: missing, do: applied("start"), then: created, lasts: true},
		{name: "set", often: 1, on: cluster, do: func(w *world, _ string, by *lab.Node) error {
			return w.verb(by, "set", "deploy_rate="+w.now.version()[1:]+"00")
		},
			then: func(s *state, _ string) { s.release++ }},
		{name: "import-certificate", often: 1, on: cluster, do: certified, then: same},
		{name: "save-snapshot", often: 1, on: cluster, do: saved, then: same},
		{name: "let-in-operator", often: 1, on: cluster, do: letIn, then: same},
		{name: "rotate-key", often: 1, on: unbroken, do: func(w *world, _ string, by *lab.Node) error { return w.verb(by, "key", "rotate") }, then: same},
	}
}

// verb is an operation that is one verb with the app's name.
func verb(name string) func(*world, string, *lab.Node) error {
	return func(w *world, on string, by *lab.Node) error { return w.verb(by, name, on) }
}

// applied gives the app's file to a verb, with the next version in it.
func applied(name string) func(*world, string, *lab.Node) error {
	return func(w *world, on string, by *lab.Node) error {
		after := w.now.clone()
		if _, there := after.apps[on]; there {
			next(after, on)
		} else {
			created(after, on)
		}
		return featured(on).publish(w, name, after.apps[on], by)
	}
}

// refused applies a release that does not start, which has to be refused.
func refused(w *world, on string, by *lab.Node) error {
	a := w.now.apps[on]
	a.version = broken
	return refusal(featured(on).publish(w, "apply", a, by))
}

// tried deploys a release to one server, and then decides about it.
func tried(verb string) func(*world, string, *lab.Node) error {
	return func(w *world, on string, by *lab.Node) error {
		after := w.now.clone()
		next(after, on)
		if err := featured(on).publish(w, "deploy", after.apps[on], by, "-canary", "1"); err != nil {
			return err
		}
		return w.verb(by, verb, on)
	}
}

// touched changes a file that an app watches, and waits until all its workers are new.
func touched(w *world, on string, by *lab.Node) error {
	begun := time.Now()
	if err := os.WriteFile(filepath.Join(w.dir, watched), []byte(begun.String()), 0o600); err != nil {
		return err
	}
	for ; ; time.Sleep(200 * time.Millisecond) {
		all, err := by.Workers()
		if err != nil {
			return err
		}
		i := slices.IndexFunc(all, func(x api.WorkerStatus) bool {
			return x.App == on && (x.PID == 0 || x.Uptime > time.Since(begun).Seconds())
		})
		if i < 0 {
			return nil
		}
		if time.Since(begun) > returning {
			return fmt.Errorf("a file that %s watches was changed, and worker %s on %s was not replaced", on, all[i].Worker, all[i].Node)
		}
	}
}

func scaled(w *world, on string, by *lab.Node) error {
	return w.verb(by, "scale", on, string(rune('0'+other(w.now.apps[on].workers))))
}

// other is the number of workers that an app is scaled to.
func other(workers int) int { return 3 - workers }

// renewed: a release of the same content.
func renewed(s *state, on string) { s.change(on, func(a *app) { a.former = a.version }) }

// next: a release with the next version.
func next(s *state, on string) {
	s.release++
	s.change(on, func(a *app) { a.former, a.version = a.version, s.version() })
}

// back: a release with the content of the former one.
func back(s *state, on string) {
	s.change(on, func(a *app) { a.former, a.version = a.version, a.former })
}

// unserved: the release is refused, and the one before goes on. To go back from that one needs its number.
func unserved(s *state, on string) {
	s.release++
	s.change(on, func(a *app) { a.former = "" })
}

func created(s *state, on string) {
	s.release++
	s.apps[on] = app{version: s.version(), workers: featured(on).workers}
}

func withFormer(s *state) []string {
	return slices.DeleteFunc(s.serving(), func(name string) bool { return s.apps[name].former == "" })
}

func scalable(s *state) []string {
	return slices.DeleteFunc(s.serving(), func(name string) bool { return featured(name).once })
}

// having are the apps that serve and whose row is so.
func having(s *state, is func(feature) bool) []string {
	fits := make(map[string]bool)
	for _, f := range features() {
		fits[f.name] = is(f)
	}
	return slices.DeleteFunc(s.serving(), func(name string) bool { return !fits[name] })
}

func breakable(s *state) []string {
	return having(s, func(f feature) bool { return f.every == 0 && f.settings["root"] == nil && f.settings["connect"] == nil })
}

func shipping(s *state) []string { return having(s, func(f feature) bool { return f.ships }) }

func watching(s *state) []string {
	return having(s, func(f feature) bool { return f.settings["watch"] != nil })
}

func stopped(s *state) []string {
	var out []string
	for _, f := range features() {
		if s.apps[f.name].stopped {
			out = append(out, f.name)
		}
	}
	return out
}

func missing(s *state) []string {
	var out []string
	for _, f := range features() {
		if _, there := s.apps[f.name]; !there {
			out = append(out, f.name)
		}
	}
	return out
}

// unbroken: a key is replaced only where all servers are up.
func unbroken(s *state) []string {
	if !s.whole() {
		return nil
	}
	return cluster(s)
}
