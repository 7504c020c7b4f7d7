package appfile

import (
	"fmt"
	"slices"
	"strings"

	"meshnode/node/config"
)

// NoEnv as Source.Env lays nothing over env, whatever an app was started with, unless the file has an env_default.
const NoEnv = "default"

// profile is the variables that are laid over the env of an app.
type profile struct {
	name string // X of env_X; empty for none
	set  value  // env_X
}

// environment is the name of the profile of an app: the one that is asked for, else the one that the app was started with. An app that the cluster
// does not have yet gets that of the others in the file, or one half of them would be of production and the other not.
func (f *file) environment(v value) (string, error) {
	if f.Env != "" {
		return f.Env, nil
	}
	name := nameOf(v)
	if env, ok := f.Cluster.Running[name]; ok {
		return env, nil
	}
	if slices.Contains(f.profiles, f.Cluster.Stage) {
		return f.Cluster.Stage, nil
	}
	if found := f.appendedTo(name); appended(v) && len(found) > 1 {
		return "", fmt.Errorf("runs as %s-%s; say which is meant with -env", name, strings.Join(found, " and as "+name+"-"))
	} else if appended(v) && len(found) == 1 {
		return found[0], nil
	}
	return f.common, nil
}

// appended reports whether the name of the profile stands behind that of the app.
func appended(v value) bool {
	said, _ := v.get("append_env_to_name")
	return said.word == "true"
}

// appendedTo are the profiles whose names stand behind that of the app in the cluster, sorted.
func (f *file) appendedTo(name string) (out []string) {
	for app, env := range f.Cluster.Running {
		if env != "" && app == name+"-"+env {
			out = append(out, env)
		}
	}
	slices.Sort(out)
	return out
}

// findCommon finds out what all apps of the file were started with that run.
func (f *file) findCommon(apps []value) {
	var envs []string
	for _, v := range apps {
		if env, ok := f.Cluster.Running[nameOf(v)]; ok {
			envs = append(envs, env)
		}
	}
	if slices.Sort(envs); len(slices.Compact(envs)) == 1 {
		f.common = envs[0]
	}
}

// findProfiles notes which variables env_X and deploy have for which X.
func (f *file) findProfiles(apps []value) {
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

// checkProfile makes sure that the variables asked for are somewhere. PM2 goes on without a word, with the other ones.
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

// layProfile lays the variables of the profile over env: those of deploy first, then env_X.
func (d *draft) layProfile() error {
	name := d.profile.name
	if name == "" {
		return nil
	}
	if there := slices.Contains(d.file.profiles, name); there || name != NoEnv {
		d.app.Process.Environment = name
		if !there && d.file.Env == "" {
			d.warnOnce(fmt.Sprintf("no app has env_%s any more", clip(name)))
		}
	}
	if target, ok := d.file.deployed.get(name); ok {
		if env, ok := target.get("env"); ok && env.kind == object {
			if err := d.variables(env); err != nil {
				return err
			}
		}
	}
	if d.profile.set.kind != object {
		return nil
	}
	return d.variables(d.profile.set)
}

// Variables on a command line, each an option of its own: the app keeps all other variables.

// variables lays what flags say over the variables of the app. One that was secret is plain now, or the other way round, where they say so.
func (c *choices) variables(plain, secret []string) (err error) {
	env, secrets := c.app.Env, c.app.Process.SecretEnv
	for i, words := range [][]string{plain, secret} {
		for _, word := range words {
			name, _, _ := strings.Cut(word, "=")
			delete([]map[string]string{secrets, env}[i], name)
		}
	}
	if c.app.Env, err = variablesOver(env, plain, nil); err != nil {
		return fmt.Errorf("-env: %w of the form NAME=value", err) // which is all that can be wrong with it
	}
	if c.app.Process.SecretEnv, err = variablesOver(secrets, secret, c.environ); err != nil {
		return fmt.Errorf("-secret-env: %w", err)
	}
	return nil
}

// variablesOver reads variables: NAME=value sets one, NAME- takes one away, and an empty word all that came before. Of one without a value it is that of an
// environment, if there is one, so that it stands in no list of processes. Errors never repeat a value: it may be a password.
func variablesOver(have map[string]string, words, environ []string) (map[string]string, error) {
	for i, word := range words {
		name, value, given := strings.Cut(word, "=")
		gone, takes := strings.CutSuffix(name, "-")
		switch {
		case word == "":
			clear(have)
			continue
		case !given && takes && gone != "":
			delete(have, gone)
			continue
		case name == "" && environ != nil:
			return nil, fmt.Errorf("number %d is not of the form NAME or NAME=value", i+1)
		case name == "" || !given && environ == nil:
			return nil, fmt.Errorf("number %d is not", i+1)
		case !given:
			at := slices.IndexFunc(environ, func(kv string) bool { return strings.HasPrefix(kv, name+"=") })
			if at < 0 {
				return nil, fmt.Errorf("there is no variable %s in this environment whose value could be taken", name)
			}
			value = strings.TrimPrefix(environ[at], name+"=")
		}
		if have == nil {
			have = make(map[string]string)
		}
		have[name] = value
	}
	return have, nil
}
