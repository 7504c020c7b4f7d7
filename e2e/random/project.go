package random

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"meshnode/e2e/lab"
)

// deployWithStep deploys an app as one project with a migration, which must run once. With failing, a third app does not start, so that
// the deployment has to take the app back.
func deployWithStep(failing bool) func(*world, string, *lab.Node) error {
	return func(w *world, on string, by *lab.Node) error {
		after := w.now.clone()
		next(after, on)
		dir, version := filepath.Join(w.dir, on), after.apps[on].version
		runs := filepath.Join(w.dir, "migration-"+version)
		apps := []map[string]any{
			{"name": "migrate", "script": "./migrate.sh", "total": 1, "autorestart": false}, featured(on).keys(w, after.apps[on]),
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
		if err = w.verb(by, "deploy", dir); failing {
			err = refusal(err)
		}
		if err != nil {
			return err
		}
		if noted, err := os.ReadFile(runs); string(noted) != "run\n" {
			return errors.Join(err, fmt.Errorf("the migration of %s has run %d times", version, strings.Count(string(noted), "\n")))
		}
		return w.verb(by, "delete", "migrate")
	}
}

// changeVariable gives an app a variable with a new value, without its file.
func changeVariable(w *world, on string, by *lab.Node) error {
	return w.verb(by, "change", "-env", "CHANGED="+w.now.version(), on)
}

// changed: a release of the same files.
func changed(s *state, on string) {
	s.release++
	renewed(s, on)
}
