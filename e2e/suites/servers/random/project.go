package random

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"meshnode/e2e/lab"
)

// deployWithStep returns an action that deploys an app in one project with a migration, which must run exactly once. With failing, a third
// app fails to start, so the deploy has to roll back.
func deployWithStep(failing bool) func(*world, string, *lab.Node) error {
	return func(w *world, target string, via *lab.Node) error {
		after := w.want.clone()
		bumpVersion(after, target)
		dir, version := filepath.Join(w.dir, target), after.apps[target].version
		runs := filepath.Join(w.dir, "migration-"+version)
		apps := []map[string]any{
			{"name": "migrate", "script": "./migrate.sh", "total": 1, "autorestart": false},
			featureOf(target).appEntry(w, after.apps[target]),
		}
		if failing {
			apps = append(apps, map[string]any{"name": "failing", "script": "./fail.sh", "total": 1, "mode": "port", "listen": 8099})
		}
		err := errors.Join(writeApps(filepath.Join(dir, "ecosystem.config.json"), apps...),
			os.WriteFile(filepath.Join(dir, "VERSION"), []byte(version), 0o600),
			os.WriteFile(filepath.Join(dir, "migrate.sh"), []byte("echo run >> '"+runs+"'"), 0o600),
			os.WriteFile(filepath.Join(dir, "fail.sh"), []byte("exit 1"), 0o600))
		if err != nil {
			return err
		}
		if err = w.runCLI(via, "deploy", dir); failing {
			err = expectRefusal(err)
		}
		if err != nil {
			return err
		}
		if noted, err := os.ReadFile(runs); string(noted) != "run\n" {
			return errors.Join(err, fmt.Errorf("the migration of %s has run %d times", version, strings.Count(string(noted), "\n")))
		}
		return w.runCLI(via, "delete", "migrate")
	}
}

// changeVariable gives an app a variable with a new value, without its file.
func changeVariable(w *world, target string, via *lab.Node) error {
	// changeVariable sets an environment variable to a new value without using the app file.
	return w.runCLI(via, "change", "-env", "CHANGED="+w.want.version(), target)
}

// markChanged records a new release of the same files.
func markChanged(s *state, target string) {
	s.release++
	markReloaded(s, target)
}
