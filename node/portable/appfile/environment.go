package appfile

import (
	"fmt"
	"slices"
	"strings"

	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

// NoEnv is the Source.Env value that selects no profile, even if the app was started with one. A file's env_default still applies.
const NoEnv = "default"

// profile is a named set of variables, such as env_production, that overrides an app's env. The -env flag selects it.
type profile struct {
	name string // the X in env_X; empty for none
	vars value  // the value of env_X
}

// selectProfile returns the name of an app's profile: the requested one, or else the one the app was started with. A new app gets the
// profile named after its stage (a copy of the project), or else that of the file's running apps, so that they do not end up mixed.
func (f *file) selectProfile(v value) (string, error) {
	if f.Env != "" {
		return f.Env, nil
	}
	name := peekName(v)
	if env, ok := f.Cluster.Running[name]; ok {
		return f.continueProfile(env), nil
	}
	if slices.Contains(f.profiles, f.Cluster.Stage) {
		return f.Cluster.Stage, nil
	}
	if found := f.findProfileSuffixes(name); appendsProfile(v) && len(found) > 1 {
		return "", fmt.Errorf("runs as %s-%s; choose one with -env", name, strings.Join(found, " and as "+name+"-"))
	} else if appendsProfile(v) && len(found) == 1 {
		return found[0], nil
	}
	return f.common, nil
}

// continueProfile returns the profile of an app that runs with env. One without any has missed the --env production of its command.
func (f *file) continueProfile(env string) string {
	if env == "" && f.Start.Env == "production" {
		return f.Start.Env
	}
	return env
}

func appendsProfile(v value) bool {
	setting, _ := v.get("append_env_to_name")
	return setting.word == "true"
}

// findProfileSuffixes returns the sorted profiles X for which an app called name-X is running.
func (f *file) findProfileSuffixes(name string) (out []string) {
	for app, env := range f.Cluster.Running {
		if env != "" && app == name+"-"+env {
			out = append(out, env)
		}
	}
	slices.Sort(out)
	return out
}

// findCommonProfile sets f.common to the profile that all running apps of the file share, if there is one.
func (f *file) findCommonProfile(apps []value) {
	var envs []string
	for _, v := range apps {
		if env, ok := f.Cluster.Running[peekName(v)]; ok {
			envs = append(envs, f.continueProfile(env))
		}
	}
	if len(envs) == 0 && f.Env == "" {
		f.common = f.Start.Env
	}
	if slices.Sort(envs); len(slices.Compact(envs)) == 1 {
		f.common = envs[0]
	}
}

// collectProfiles records the profile names defined by env_X keys and by PM2's deploy section.
func (f *file) collectProfiles(apps []value) {
	for _, app := range apps {
		for _, e := range app.keys {
			if profile, ok := strings.CutPrefix(e.key, "env_"); ok && e.value.kind == object {
				f.profiles = append(f.profiles, profile)
			}
		}
	}
	for _, e := range f.deployed.keys {
		if _, ok := e.value.get("env"); ok {
			f.profiles = append(f.profiles, e.key)
		}
	}
}

// checkProfile reports a requested profile that the file does not define. PM2 would silently use the default variables.
func (f *file) checkProfile() error {
	if f.Env == "" || f.Env == NoEnv || slices.Contains(f.profiles, f.Env) {
		return nil
	}
	if near := config.Nearest(f.Env, f.profiles); near != "" {
		return fmt.Errorf("%s: no app has env_%s; did you mean env_%s?", f.place(0), clip(f.Env), near)
	}
	f.warnOnce(fmt.Sprintf("no app has env_%s", clip(f.Env)))
	return nil
}

// applyProfile merges the profile's variables into env: first from the deploy section, then from env_X.
func (d *draft) applyProfile() error {
	name := d.profile.name
	if name == "" {
		return nil
	}
	if defined := slices.Contains(d.file.profiles, name); defined || name != NoEnv || d.file.Start.Env != "" {
		d.app.Process.Environment = name // NoEnv too, or the next deploy would follow the start command
		if !defined &&
			d.file.Env == "" &&
			name != NoEnv &&
			name != d.file.Start.Env {
			d.warnOnce(fmt.Sprintf("no app has env_%s any more", clip(name)))
		}
	}
	if target, ok := d.file.deployed.get(name); ok {
		if env, ok := target.get("env"); ok && env.kind == object {
			if err := d.mergeEnv(env); err != nil {
				return err
			}
		}
	}
	if d.profile.vars.kind != object {
		return nil
	}
	return d.mergeEnv(d.profile.vars)
}

// applyEnvFlags applies -env (plain) and -secret-env (secret) to the app's variables. A variable can switch between plain and secret.
func (c *appConfig) applyEnvFlags(plain, secret []string) (err error) {
	env, secrets := c.app.Env, c.app.Process.SecretEnv
	for i, args := range [][]string{plain, secret} {
		for _, arg := range args {
			name, _, _ := strings.Cut(arg, "=")
			delete([]map[string]string{secrets, env}[i], name)
		}
	}
	if c.app.Env, err = updateVariables(env, plain, nil); err != nil {
		return fmt.Errorf("-env: %w of the form NAME=value", err) // completes the only possible error, "argument N is not"
	}
	if c.app.Process.SecretEnv, err = updateVariables(secrets, secret, c.environ); err != nil {
		return fmt.Errorf("-secret-env: %w", err)
	}
	return nil
}

// updateVariables applies args to vars: NAME=value sets, NAME- removes, and "" clears all. With a non-nil environ, a bare NAME takes its
// value from there, which keeps it out of the process list. Errors never include a value, because it may be a password.
func updateVariables(vars map[string]string, args, environ []string) (map[string]string, error) {
	for i, arg := range args {
		name, value, hasValue := strings.Cut(arg, "=")
		target, isRemoval := strings.CutSuffix(name, "-")
		switch {
		case arg == "":
			clear(vars)
			continue
		case !hasValue && isRemoval && target != "":
			delete(vars, target)
			continue
		case name == "" && environ != nil:
			return nil, fmt.Errorf("argument %d is not of the form NAME or NAME=value", i+1)
		case name == "" || (!hasValue && environ == nil):
			return nil, fmt.Errorf("argument %d is not", i+1)
		case !hasValue && spec.IsSecretFile(name): // the command reads the file
			value = spec.Masked
		case !hasValue:
			at := slices.IndexFunc(environ, func(kv string) bool { return strings.HasPrefix(kv, name+"=") })
			if at < 0 {
				return nil, fmt.Errorf("there is no variable %s in this environment; export it, or use NAME=value", name)
			}
			value = strings.TrimPrefix(environ[at], name+"=")
		}
		if vars == nil {
			vars = make(map[string]string)
		}
		vars[name] = value
	}
	return vars, nil
}
