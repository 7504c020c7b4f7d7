package random

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/portable/api"
)

// commandOperations returns the operations on apps and on the cluster's settings.
func commandOperations() []operation {
	return []operation{
		{name: "reload", weight: 4, targets: (*state).serving, do: appCommand("reload"), update: markReloaded, mayLose: streamsOfApp,
			waits: true},
		{name: "restart", weight: 1, targets: (*state).serving, do: appCommand("restart"), update: markReloaded, mayLose: anyOfApp,
			waits: true},
		{name: "apply-several", weight: 1, targets: appGroups, do: applyGroup, update: bumpVersions, mayLose: streamsOfGroup},
		{name: "apply", weight: 3, targets: (*state).serving, do: publishNext("apply"), update: bumpVersion, mayLose: streamsOfApp,
			waits: true},
		{name: "apply-broken", weight: 2, targets: breakableApps, do: applyBroken, update: markRefused, mayLose: streamsOfApp},
		{name: "try", weight: 2, targets: deployedApps, do: deployCanary("promote"), update: bumpVersion, mayLose: streamsOfApp},
		{name: "try-in-vain", weight: 1, targets: deployedApps, do: deployCanary("rollback"), update: markRefused, interim: bumpVersion,
			mayLose: streamsOfApp},
		{name: "deploy-project", weight: 2, targets: deployedApps, do: deployWithStep(false), update: bumpVersion, mayLose: streamsOfApp},
		{name: "deploy-project-broken", weight: 2, targets: deployedApps, do: deployWithStep(true), update: markRefused,
			interim: bumpVersion, mayLose: streamsOfApp},
		{name: "preview", weight: 1, targets: deployedApps, do: deployAndDeletePreview, update: noChange},
		{name: "change", weight: 2, targets: breakableApps, do: changeVariable, update: markChanged, mayLose: streamsOfApp, waits: true},
		{name: "rollback", weight: 2, targets: revertibleApps, do: appCommand("rollback"), update: markRolledBack, mayLose: streamsOfApp,
			waits: true},
		{name: "touch", weight: 2, targets: watchingApps, do: touchWatchedFile, update: noChange, mayLose: streamsOfApp},
		{name: "scale", weight: 2, targets: scalableApps, do: scaleApp, update: func(s *state, target string) {
			s.updateApp(target, func(a *app) { a.workers = toggleCount(a.workers) })
		}, mayLose: streamsOfApp, waits: true},
		{name: "stop", weight: 1, targets: (*state).serving, do: appCommand("stop"), update: func(s *state, target string) {
			s.updateApp(target, func(a *app) { a.stopped = true })
		}, mayLose: streamsOfApp, waits: true},
		{name: "start", weight: 4, targets: stoppedApps, do: appCommand("start"), update: func(s *state, target string) {
			s.updateApp(target, func(a *app) { a.stopped = false })
		}, waits: true},
		{name: "delete", weight: 1, targets: (*state).serving, do: appCommand("delete"), update: func(s *state, target string) {
			delete(s.apps, target)
		}, mayLose: streamsOfApp, waits: true},
		{name: "create", weight: 4, targets: deletedApps, do: publishNext("start"), update: markCreated, waits: true},
		{name: "set", weight: 1, targets: wholeCluster, do: func(w *world, _ string, via *lab.Node) error {
			return w.runCLI(via, "set", "deploy_rate="+w.want.version()[1:]+"00")
		},
			update: func(s *state, _ string) { s.release++ }},
		{name: "import-certificate", weight: 1, targets: wholeCluster, do: importCertificate, update: noChange},
		{name: "add-host", weight: 1, targets: sitesForHosts, do: addAndRemoveHost, update: noChange},
		{name: "save-snapshot", weight: 1, targets: wholeCluster, do: saveSnapshot, update: noChange},
		{name: "let-in-operator", weight: 1, targets: wholeCluster, do: grantAndRevoke, update: noChange},
		{name: "rotate-key", weight: 1, targets: healthyCluster, do: func(w *world, _ string, via *lab.Node) error {
			return w.runCLI(via, "key", "rotate")
		}, update: noChange},
	}
}

// appCommand returns an action that runs a command with the app's name as its argument.
func appCommand(name string) func(*world, string, *lab.Node) error {
	return func(w *world, target string, via *lab.Node) error { return w.runCLI(via, name, target) }
}

// publishNext returns an action that runs a command on an app file with the app's next version.
func publishNext(name string) func(*world, string, *lab.Node) error {
	return func(w *world, target string, via *lab.Node) error {
		after := w.want.clone()
		if _, exists := after.apps[target]; exists {
			bumpVersion(after, target)
		} else {
			markCreated(after, target)
		}
		return featureOf(target).publish(w, name, after.apps[target], via)
	}
}

// applyBroken applies a release that fails to start, and expects it to be refused.
func applyBroken(w *world, target string, via *lab.Node) error {
	a := w.want.apps[target]
	a.version = brokenVersion
	return expectRefusal(featureOf(target).publish(w, "apply", a, via))
}

// deployCanary returns an action that deploys to one server and then runs command (promote or rollback).
func deployCanary(command string) func(*world, string, *lab.Node) error {
	return func(w *world, target string, via *lab.Node) error {
		after := w.want.clone()
		bumpVersion(after, target)
		if err := featureOf(target).publish(w, "deploy", after.apps[target], via, "-canary", "1"); err != nil {
			return err
		}
		return w.runCLI(via, command, target)
	}
}

// touchWatchedFile changes a file that an app watches, and waits until all its workers are new.
func touchWatchedFile(w *world, target string, via *lab.Node) error {
	begun := time.Now()
	if err := os.WriteFile(filepath.Join(w.dir, watchedFile), []byte(begun.String()), 0o600); err != nil {
		return err
	}
	for ; ; time.Sleep(200 * time.Millisecond) {
		all, err := via.Workers()
		if err != nil {
			return err
		}
		i := slices.IndexFunc(all, func(x api.WorkerStatus) bool {
			return x.App == target && (x.PID == 0 || x.Uptime > time.Since(begun).Seconds())
		})
		if i < 0 {
			return nil
		}
		if time.Since(begun) > rejoinTimeout {
			return fmt.Errorf("a file that %s watches was changed, and worker %s on %s was not replaced", target, all[i].Worker,
				all[i].Node)
		}
	}
}

func scaleApp(w *world, target string, via *lab.Node) error {
	return w.runCLI(via, "scale", target, string(rune('0'+toggleCount(w.want.apps[target].workers))))
}

// toggleCount switches between one and two workers.
func toggleCount(workers int) int { return 3 - workers }

// markReloaded records a new release with the same content.
func markReloaded(s *state, target string) {
	s.updateApp(target, func(a *app) { a.previous = a.version })
}

func bumpVersion(s *state, target string) {
	s.release++
	s.updateApp(target, func(a *app) { a.previous, a.version = a.version, s.version() })
}

func markRolledBack(s *state, target string) {
	s.updateApp(target, func(a *app) { a.previous, a.version = a.version, a.previous })
}

// markRefused records a refused release. The current release keeps serving, and a rollback from it would need a release number.
func markRefused(s *state, target string) {
	s.release++
	s.updateApp(target, func(a *app) { a.previous = "" })
}

func markCreated(s *state, target string) {
	s.release++
	s.apps[target] = app{version: s.version(), workers: featureOf(target).workers}
}

func revertibleApps(s *state) []string {
	return slices.DeleteFunc(s.serving(), func(name string) bool { return s.apps[name].previous == "" })
}

func scalableApps(s *state) []string {
	return slices.DeleteFunc(s.serving(), func(name string) bool { return featureOf(name).singleton })
}

func filterServing(s *state, matches func(feature) bool) []string {
	fits := make(map[string]bool)
	for _, f := range features() {
		fits[f.name] = matches(f)
	}
	return slices.DeleteFunc(s.serving(), func(name string) bool { return !fits[name] })
}

func breakableApps(s *state) []string {
	return filterServing(s, func(f feature) bool {
		return f.jobInterval == 0 && f.settings["root"] == nil && f.settings["connect"] == nil
	})
}

func deployedApps(s *state) []string {
	return filterServing(s, func(f feature) bool { return f.deployed })
}

func watchingApps(s *state) []string {
	return filterServing(s, func(f feature) bool { return f.settings["watch"] != nil })
}

func stoppedApps(s *state) []string {
	var out []string
	for _, f := range features() {
		if s.apps[f.name].stopped {
			out = append(out, f.name)
		}
	}
	return out
}

func deletedApps(s *state) []string {
	var out []string
	for _, f := range features() {
		if _, exists := s.apps[f.name]; !exists {
			out = append(out, f.name)
		}
	}
	return out
}

// healthyCluster targets the cluster only while all servers are up, which key rotation requires.
func healthyCluster(s *state) []string {
	if !s.canLoseServer() {
		return nil
	}
	return wholeCluster(s)
}
