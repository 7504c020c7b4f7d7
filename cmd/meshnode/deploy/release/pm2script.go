package release

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// pm2Settings are what a command of PM2 sets for a script: the flags of the same name, and "env.NAME". A setting applies when the
// command changes it, so that what the operator has set since then stays.
type pm2Settings struct {
	now    map[string]string
	before map[string]string // digests, because a viewer may not read variables
}

// listPM2Flags returns the options of PM2 that a deploy takes over, each with the value that undoes it. Its log files, users and
// watched folders belong to the machine that ran PM2.
func listPM2Flags() map[string]string {
	return map[string]string{"instances": "1", "cwd": "", "namespace": "", "max-memory-restart": "", "kill-timeout": "",
		"listen-timeout": "", "restart-delay": "", "exp-backoff-restart-delay": "", "max-restarts": "", "stop-exit-codes": "",
		"cron-restart": "", "wait-ready": "false", "shutdown-with-message": "false", "no-autorestart": "false",
		"source-map-support": "false", "no-treekill": "false"}
}

func (d *draft) readPM2Settings(start kinds.PM2Start, old spec.App) pm2Settings {
	s := pm2Settings{now: make(map[string]string), before: old.PM2Digests}
	for name := range listPM2Flags() {
		s.now[name] = start.Option(name, d.lookUpVariable(old))
	}
	s.now["cwd"] = start.Dir
	maps.DeleteFunc(s.now, func(_, value string) bool { return value == "" })
	for _, variable := range start.Variables {
		name, value, _ := strings.Cut(variable, "=")
		s.now[spec.VariableOverride+name] = value
	}
	return s
}

func digest(value string) string { return fmt.Sprintf("%.4x", sha256.Sum256([]byte(value))) }

func (s pm2Settings) hasChanged(key string) bool {
	value, isSet := s.now[key]
	return (isSet && digest(value) != s.before[key]) ||
		(!isSet && s.before[key] != "")
}

// setFlags sets the flags that have changed. An app whose number of workers is limited, or was named before PM2's was read, keeps it.
func (s pm2Settings) setFlags(flags *appfile.Flags, old spec.App) error {
	keepsWorkers := flags.IsSet("total") ||
		old.Placement.Total > 0 ||
		(old.Workers > 0 && len(s.before) == 0)
	all := listPM2Flags()
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !s.hasChanged(name) || (name == "instances" && keepsWorkers) {
			continue
		}
		if err := flags.SetDefault(name, cmp.Or(s.now[name], all[name])); err != nil {
			return fmt.Errorf("PM2's --%s: %w", name, err)
		}
	}
	return nil
}

// applyTo returns app with the variables that have changed, and with the record. named is the app that this deploy's flags alone make.
func (s pm2Settings) applyTo(app, named spec.App) spec.App {
	app.Env = maps.Collect(maps.All(app.Env))
	app.PM2Digests = make(map[string]string)
	for _, key := range slices.Sorted(maps.Keys(s.now)) {
		app.PM2Digests[key] = digest(s.now[key])
		name, isVariable := strings.CutPrefix(key, spec.VariableOverride)
		_, isSecret := app.Process.SecretEnv[name]
		_, isSet := app.Env[name]
		if isVariable &&
			!isSecret &&
			!named.HasVariable(name) &&
			(s.hasChanged(key) || !isSet) {
			app.Env[name] = s.now[key]
		}
	}
	for key, before := range s.before {
		name, isVariable := strings.CutPrefix(key, spec.VariableOverride)
		if _, stays := s.now[key]; isVariable && !stays && digest(app.Env[name]) == before {
			delete(app.Env, name)
		}
	}
	return app
}

// resolveWithPM2 calls resolve, which makes an app from flags, and gives that app what PM2's command says. start may be nil.
func (d *draft) resolveWithPM2(start *kinds.PM2Start, flags *appfile.Flags, old spec.App,
	resolve func() (spec.App, error)) (spec.App, error) {
	if start == nil { // a project that has left PM2 keeps its settings
		return resolve()
	}
	settings := d.readPM2Settings(*start, old)
	if err := settings.setFlags(flags, old); err != nil {
		return old, err
	}
	app, err := resolve()
	if err != nil {
		return app, err
	}
	// PM2 runs one process. As with its files, that is no number of the operator's, so the evidence still chooses the servers.
	if old.Name == "" && !flags.IsSet("instances") && !flags.IsSet("total") {
		app.Workers = 1
	}
	named, _ := d.Options.ApplyEnv(spec.App{}, d.Environ) // resolve has reported the error
	return settings.applyTo(app, named), nil
}

// findPM2Name returns the --name of the project's PM2 command, or "".
func findPM2Name(dir string) string {
	start := kinds.FindPM2Script(dir)
	if start == nil || spec.ValidateName(start.Options["name"]) != nil {
		return ""
	}
	return start.Options["name"]
}

// countWorkers returns the total of a further process: one, unless PM2's command names a number.
func countWorkers(process kinds.Process) string {
	if process.PM2 == nil {
		return "1"
	}
	count, _ := strconv.Atoi(process.PM2.Options["instances"]) // "max" is no total
	return strconv.Itoa(max(count, 1))
}
