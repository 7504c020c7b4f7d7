package appfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"meshnode/node/config"
)

// said is a key of an app as one file has it, with its place among the names of that key.
type said struct {
	entry
	rank int
}

// read reads the keys of an app. Of two names of one key the first that PM2 looks at counts, as there.
func (d *draft) read(v value) {
	known := table(&d.choices)
	found := map[int]said{}
	var order []int
	for _, e := range v.keys {
		if strings.HasPrefix(e.key, "env_") {
			d.profileKey(e)
			continue
		}
		i, rank := find(known, snake(e.key))
		if i < 0 {
			d.unknown(e, known)
			continue
		}
		now := said{e, rank}
		before, twice := found[i]
		if twice && before.value.given() && (now.rank > before.rank || !now.value.given()) {
			now, before = before, now
		}
		if twice && before.value.given() && before.value.json() != now.value.json() {
			d.warnOnce(fmt.Sprintf("app %s: %s is left out: %s says the same and comes first", d.label, clip(before.key), clip(now.key)))
		}
		found[i] = now
		if !twice {
			order = append(order, i)
		}
	}
	for _, i := range order {
		e := found[i]
		if d.pm2 {
			e.value = d.convert(known[i], e.entry)
		}
		if e.value.kind != null {
			if err := known[i].set.key(d, e.value); err != nil {
				d.problem(e.line, e.key, err)
			}
		}
	}
}

// convert returns the plain form of a value in a file for PM2.
func (d *draft) convert(o Option, e entry) value {
	v, warning := conversionFor(o)(e.value)
	if warning != "" {
		d.warnOnce(fmt.Sprintf("app %s: %s: %s", d.label, clip(e.key), warning))
	}
	return v
}

// given reports whether a value says anything, to the eyes of JavaScript.
func (v value) given() bool {
	return v.kind != null && !(v.kind == text && v.word == "") && !(v.kind == boolean && v.word == "false")
}

// said are the keys of an object that have a value.
func (v value) said() (out []string) {
	for _, e := range v.keys {
		if e.value.kind != null && !(e.value.kind == text && strings.TrimSpace(e.value.word) == "") {
			out = append(out, snake(e.key))
		}
	}
	return out
}

// find returns the place of a key, and that of the word among its names.
func find(known []Option, word string) (at, rank int) {
	for i, o := range known {
		if rank := slices.Index(strings.Fields(o.Keys), word); rank >= 0 {
			return i, rank
		}
	}
	return -1, 0
}

// profileKey keeps env_X for the X that is wanted. PM2 ignores one that holds no variables, such as env_file.
func (d *draft) profileKey(e entry) {
	switch {
	case e.value.kind != object && e.value.kind != null:
		d.file.ignore(e.key)
	case strings.TrimPrefix(e.key, "env_") == d.profile.name:
		d.profile.set = e.value
	}
}

// unknown is an error for what looks like a slip of the keyboard, and in a file of our own. PM2 ignores the rest, and many files have some.
func (d *draft) unknown(e entry, known []Option) {
	switch near := mistyped(snake(e.key), known); {
	case slices.Contains(meaningless(), snake(e.key)):
		d.file.ignore(e.key)
	case near != "":
		d.problem(e.line, e.key, fmt.Errorf("there is no such key; did you mean %s?", near))
	case !d.pm2:
		d.problem(e.line, e.key, unknown(e.key, known))
	default:
		d.file.ignore(e.key)
	}
}

// mistyped returns the key that a word was meant to be; "" where it is another word. One slip counts, from nine letters on two. Short words
// are often one wrong letter apart (node and mode): of four letters and less, some must be missing, too many, or in another order.
func mistyped(word string, known []Option) string {
	best, least := "", 1+len(word)/9+1
	for _, o := range known {
		if o.Flags == "timeout" || o.Flags == "overlap" {
			continue // timeouts and overlay are other things
		}
		if o.Keys == "mode" && !sameLetters(word, "mode") {
			continue // models and modes are other things
		}
		for _, name := range strings.Fields(o.Keys) {
			n := config.Slips(word, name)
			if len(word) < 3 || len(word) < 5 && len(name) == len(word) && !sameLetters(word, name) {
				continue
			}
			if n < min(least, len(name)) {
				best, least = name, n
			}
		}
	}
	return best
}

func sameLetters(a, b string) bool {
	return string(slices.Sorted(slices.Values([]byte(a)))) == string(slices.Sorted(slices.Values([]byte(b))))
}

// unknown says that there is no such key, and which one is nearest.
func unknown(word string, known []Option) error {
	var names, also []string
	for _, o := range known {
		all := strings.Fields(o.Keys)
		names, also = append(names, all[0]), append(also, all[1:]...)
	}
	names = append(names, also...)
	if near := config.Nearest(snake(word), names); near != "" {
		return fmt.Errorf("there is no such key; did you mean %s?", near)
	}
	if len(known) > 12 {
		return fmt.Errorf("there is no such key")
	}
	return fmt.Errorf("there is no such key; there are %s", strings.Join(names, ", "))
}

// meaningless returns PM2's keys that have no meaning here, and do no harm.
func meaningless() []string {
	return []string{
		"vizion", "pmx", "trace", "disable_trace", "automation", "io", "v8", "deep_monitoring", "event_loop_inspector", "km_link",
		"post_update", "pre_deploy", "watch_options", "kill_retry_time", "windows_hide", "write",
		"host", "path", "version", "node_version", "axm_options", "axm_actions", "axm_monitor", "axm_dynamic", "force", "container",
		"error_callback", "bun_args", "monitoring", "transactions", "http", "profiling", "dist_mode", "status", "pm_id", "username_label", "ref", "repo", "name_prefix", "install_url",
	}
}

// snake is the form in which keys are looked up: PM2's users write some of them in camel case.
func snake(word string) string {
	var b strings.Builder
	for i, r := range word {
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

// variables lays variables over those that are there.
func (d *draft) variables(v value) error {
	set, gone, err := v.variables()
	if err != nil {
		return err
	}
	if d.app.Env == nil && len(set) > 0 {
		d.app.Env = map[string]string{}
	}
	maps.Copy(d.app.Env, set)
	for _, name := range gone {
		delete(d.app.Env, name)
	}
	return nil
}
