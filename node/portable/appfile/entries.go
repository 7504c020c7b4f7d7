package appfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"meshnode/node/portable/config"
)

// rankedEntry is a key of an app and its index among the option's aliases. The lowest rank wins.
type rankedEntry struct {
	entry
	rank int
}

// readKeys applies the keys of the object v to the app being built. If an option appears under two aliases, PM2's precedence applies.
func (d *draft) readKeys(v value) {
	known := optionTable(&d.appConfig)
	found := map[int]rankedEntry{}
	var order []int
	for _, e := range v.keys {
		if strings.HasPrefix(e.key, "env_") {
			d.readProfileKey(e)
			continue
		}
		i, rank := findOption(known, toSnakeCase(e.key))
		if i < 0 {
			d.handleUnknownKey(e, known)
			continue
		}
		cur := rankedEntry{e, rank}
		prev, dup := found[i]
		if dup &&
			prev.value.isPresent() &&
			(cur.rank > prev.rank || !cur.value.isPresent()) {
			cur, prev = prev, cur
		}
		if dup && prev.value.isPresent() && prev.value.json() != cur.value.json() {
			d.warnOnce(fmt.Sprintf("app %s: %s is ignored: its alias %s takes precedence", d.label, clip(prev.key), clip(cur.key)))
		}
		found[i] = cur
		if !dup {
			order = append(order, i)
		}
	}
	for _, i := range order {
		e := found[i]
		if d.pm2 {
			e.value = d.convertPM2Value(known[i], e.entry)
		}
		if e.value.kind != null {
			if err := known[i].set.key(d, e.value); err != nil {
				d.problem(e.line, e.key, err)
			}
		}
	}
}

func (d *draft) convertPM2Value(o Option, e entry) value {
	v, warning := conversionFor(o)(e.value)
	if warning != "" {
		d.warnOnce(fmt.Sprintf("app %s: %s: %s", d.label, clip(e.key), warning))
	}
	return v
}

func (v value) isPresent() bool {
	return v.kind != null &&
		!(v.kind == text && v.word == "") &&
		!(v.kind == boolean && v.word == "false")
}

func (v value) nonEmptyKeys() (out []string) {
	for _, e := range v.keys {
		if e.value.kind != null && !(e.value.kind == text && strings.TrimSpace(e.value.word) == "") {
			out = append(out, toSnakeCase(e.key))
		}
	}
	return out
}

// findOption returns the index of the option for key, or -1, and the rank of key among that option's aliases.
func findOption(known []Option, key string) (index, rank int) {
	for i, o := range known {
		if rank := slices.Index(strings.Fields(o.Keys), key); rank >= 0 {
			return i, rank
		}
	}
	return -1, 0
}

// readProfileKey saves env_X if X is the profile selected with -env. As in PM2, a key that holds no variables (env_file) is ignored.
func (d *draft) readProfileKey(e entry) {
	switch {
	case e.value.kind != object && e.value.kind != null:
		d.file.ignore(e.key)
	case strings.TrimPrefix(e.key, "env_") == d.profile.name:
		d.profile.vars = e.value
	}
}

// handleUnknownKey rejects likely typos, and any unknown key in meshnode's own format. PM2 files often have extra keys; PM2 ignores them.
func (d *draft) handleUnknownKey(e entry, known []Option) {
	switch near := correctTypo(toSnakeCase(e.key), known); {
	case slices.Contains(ignoredPM2Keys(), toSnakeCase(e.key)):
		d.file.ignore(e.key)
	case near != "":
		d.problem(e.line, e.key, fmt.Errorf("there is no such key; did you mean %s?", near))
	case !d.pm2:
		d.problem(e.line, e.key, unknownKeyError(e.key, known))
	default:
		d.file.ignore(e.key)
	}
}

// correctTypo returns the known key of which key is probably a misspelling, or "". One edit is allowed, or two from nine letters up. Short
// words often differ by one letter (node, mode), so up to four letters only missing, extra or reordered letters count.
func correctTypo(key string, known []Option) string {
	best, limit := "", 1+len(key)/9+1
	for _, o := range known {
		if o.Flags == "timeout" || o.Flags == "overlap" {
			continue // "timeouts" and "overlay" are not typos
		}
		if o.Keys == "mode" && !isAnagram(key, "mode") {
			continue // "models" and "modes" are not typos
		}
		for _, name := range strings.Fields(o.Keys) {
			n := config.Slips(key, name)
			if len(key) < 3 ||
				(len(key) < 5 && len(name) == len(key) && !isAnagram(key, name)) {
				continue
			}
			if n < min(limit, len(name)) {
				best, limit = name, n
			}
		}
	}
	return best
}

func isAnagram(a, b string) bool {
	return string(slices.Sorted(slices.Values([]byte(a)))) == string(slices.Sorted(slices.Values([]byte(b))))
}

func unknownKeyError(key string, known []Option) error {
	var names, aliases []string
	for _, o := range known {
		if all := strings.Fields(o.Keys); len(all) > 0 { // a flag may have no key
			names, aliases = append(names, all[0]), append(aliases, all[1:]...)
		}
	}
	names = append(names, aliases...)
	if near := config.Nearest(toSnakeCase(key), names); near != "" {
		return fmt.Errorf("there is no such key; did you mean %s?", near)
	}
	if len(known) > 13 {
		return fmt.Errorf("there is no such key")
	}
	return fmt.Errorf("there is no such key; use one of %s", strings.Join(names, ", "))
}

// ignoredPM2Keys lists the PM2 keys that have no effect in meshnode and are safe to ignore.
func ignoredPM2Keys() []string {
	return []string{
		"vizion", "pmx", "trace", "disable_trace", "automation", "io", "v8", "deep_monitoring", "event_loop_inspector", "km_link",
		"post_update", "pre_deploy", "watch_options", "kill_retry_time", "windows_hide", "write",
		"host", "path", "version", "node_version", "axm_options", "axm_actions", "axm_monitor", "axm_dynamic", "force", "container",
		"error_callback", "bun_args", "monitoring", "transactions", "http", "profiling", "dist_mode", "status", "pm_id", "username_label",
		"ref", "repo", "name_prefix", "install_url",
	}
}

// toSnakeCase normalizes a key for lookup, because PM2 users write some keys in camel case.
func toSnakeCase(key string) string {
	var b strings.Builder
	for i, r := range key {
		switch {
		case r == '-':
			b.WriteByte('_')
		case unicode.IsUpper(r) && i > 0 && !strings.HasSuffix(b.String(), "_"):
			b.WriteByte('_')
			b.WriteRune(unicode.ToLower(r))
		default:
			b.WriteRune(unicode.ToLower(r))
		}
	}
	return b.String()
}

// mergeEnv merges the variables in v into the app's environment. A null value unsets a variable.
func (d *draft) mergeEnv(v value) error {
	set, unset, err := v.variables()
	if err != nil {
		return err
	}
	if d.app.Env == nil && len(set) > 0 {
		d.app.Env = map[string]string{}
	}
	maps.Copy(d.app.Env, set)
	for _, name := range unset {
		delete(d.app.Env, name)
	}
	return nil
}
