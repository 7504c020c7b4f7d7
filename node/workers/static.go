package workers

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/node/traffic/dataplane/files"
	"meshnode/node/workers/reconcile"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// newStaticServer returns an in-process server for a static site. It returns nil for other apps, and for sites whose settings need a
// separate process. The configuration holds a command, by which such an app is recognized.
func newStaticServer(s supervisor.Spec) supervisor.Embedded {
	root, spa, ok := parseStaticCommand(s.Command)
	if !ok || needsProcess(s) {
		return nil
	}
	env := make(map[string]string)
	for _, pair := range s.Env {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	if root = cmp.Or(root, env[files.EnvPrefix+"PATH"]); !filepath.IsAbs(root) {
		root = filepath.Join(s.Dir, root)
	}
	getenv := func(name string) string { return env[name] }
	return func(user *rights.User) (_ supervisor.Server, err error) {
		site := files.Site{Root: root, SPA: spa}.WithEnv(getenv)
		if site.User, site.Password, err = spec.ReadBasicAuth(getenv); err != nil {
			return nil, err
		}
		return site.Server(user)
	}
}

// parseStaticCommand parses "meshnode serve -here [-spa] [root]", the command that an app file gives a static site.
func parseStaticCommand(command []string) (root string, spa, ok bool) {
	serve := []string{supervisor.Self, "serve", "-here"}
	if len(command) < len(serve) || !slices.Equal(command[:len(serve)], serve) {
		return "", false, false
	}
	args := command[len(serve):]
	if spa = len(args) > 0 && args[0] == "-spa"; spa {
		args = args[1:]
	}
	if len(args) == 0 {
		return "", spa, true
	}
	return args[0], spa, len(args) == 1 && filepath.IsAbs(args[0])
}

// needsProcess reports whether a site needs its own process: for its mode, its limits, or inherited variables (supervisor.Foreign).
func needsProcess(s supervisor.Spec) bool {
	return s.Mode != supervisor.ModePort || s.Account.Limits != supervisor.Limits{} || s.Restart.MaxMemory > 0 ||
		slices.ContainsFunc(supervisor.Foreign(), func(pair string) bool { return strings.HasPrefix(pair, files.EnvPrefix) })
}

// ResumeStatic restarts in-process static sites without waiting for a leader. Unlike other workers, they do not survive a node restart.
func (w *Workers) ResumeStatic() {
	w.loadLease()
	want, have, _ := w.State()
	apps := w.cluster.State().Apps
	for _, step := range reconcile.Plan(want, have) {
		if step.Kind == reconcile.Start && apps.Get(step.App).IsFileServer() {
			w.Do(step)
		}
	}
}
