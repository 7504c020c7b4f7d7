package cli

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"meshnode/node/portable/api"
)

// hostile holds terminal control sequences and other fragments that can disguise a line of output.
var hostile = []string{"\x1b]0;TITLE\x07", "\x1b[2J", "\x1b[31m", "\r", "\u009b2J", "\u202e", "\u2066", "\x1b]52;c;aGk=\x1b\\", "\x7f", "\b\b", "\x1b", "\u2028", "%s%d", "'", "\\", "é", " "}

// taint adds hostile fragments to every string reachable from v.
func taint(v reflect.Value, r *rand.Rand) {
	switch v.Kind() {
	case reflect.String:
		text := "t"
		for range 1 + r.IntN(4) {
			text += hostile[r.IntN(len(hostile))]
		}
		v.SetString(text + v.String())
	case reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		taint(v.Elem(), r)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				taint(v.Field(i), r)
			}
		}
	case reflect.Slice:
		if v.Len() == 0 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		}
		for i := range v.Len() {
			taint(v.Index(i), r)
		}
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		taint(key, r)
		taint(value, r)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	}
}

func tainted[T any](v T, r *rand.Rand) T {
	taint(reflect.ValueOf(&v).Elem(), r)
	return v
}

// No command passes control sequences from apps, clients or peers to the terminal. Tables and logs may keep their colours.
func TestTerminalObeysNothing(t *testing.T) {
	sgr := regexp.MustCompile("\x1b\\[[0-9;]*m")
	isControl := func(c rune) bool {
		return (c < ' ' && c != '\n' && c != '\t') ||
			(c >= 0x7f && c < 0xa0) ||
			(c >= 0x200e && c <= 0x200f) ||
			(c >= 0x2028 && c <= 0x202e) ||
			(c >= 0x2066 && c <= 0x2069)
	}
	r := rand.New(rand.NewPCG(3, 4))
	for range 8 {
		f := example()
		f.status, f.workers = tainted(f.status, r), tainted(f.workers, r)
		f.releases, f.checks, f.certs, f.tokens, f.waiting =
			tainted(f.releases, r), tainted(f.checks, r), tainted(f.certs, r), tainted(f.tokens, r), tainted(f.waiting, r)
		f.lines = nil
		for range 5 {
			f.lines = append(f.lines, api.LogLine{App: "api", Worker: "0", Node: "web-1", Text: tainted("", r)})
		}
		d := tainted(f.apps["api"], r)
		d.App.Name, f.status.Apps[0].App = "api", "api"
		f.apps["api"] = d
		f.progress = []api.Progress{{Done: true, Refused: &api.Refusal{Node: "web-1", Kept: 1, Reason: tainted("", r),
			Tail: []string{tainted("", r), tainted("", r)}}, Nodes: []api.NodeProgress{tainted(api.NodeProgress{}, r)}}}
		f.fail = nil
		term := online(t, f)
		for _, verb := range []string{"status", "describe api", "list", "members", "releases api", "logs api", "doctor -v", "cert list", "token list", "admit", "start api", "reload api", "explain api", "set", "completion words -- stop t"} {
			for _, colour := range []bool{false, true} {
				for _, flag := range []string{"", " -json"} {
					if flag != "" && strings.HasPrefix(verb, "completion") {
						continue
					}
					term.colour, term.width = colour, 100*r.IntN(2)
					term.run(t, verb+flag)
					out, errs := term.out.String(), term.errs.String()
					if out+errs == "" {
						t.Errorf("%s%s says nothing", verb, flag)
					}
					if verb == "logs api" || (verb == "list" && colour) {
						out = sgr.ReplaceAllString(out, "")
					}
					for _, text := range []string{out, errs} {
						if i := strings.IndexFunc(text, isControl); i >= 0 {
							t.Errorf("%s%s: %q", verb, flag, fmt.Sprintf("%.60s", text[i:]))
						}
					}
				}
			}
		}
	}
}
