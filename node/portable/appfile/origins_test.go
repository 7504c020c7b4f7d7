package appfile

import (
	"reflect"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func listStoredKeys(prefix string, t reflect.Type) (keys []string) {
	if t.Kind() != reflect.Struct {
		return []string{prefix[1:]}
	}
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if field.Type != reflect.TypeFor[spec.Standing]() && name != "-" {
			keys = append(keys, listStoredKeys(strings.TrimSuffix(prefix+"."+name, "."), field.Type)...)
		}
	}
	return keys
}

func TestEachStoredFieldHasItsKey(t *testing.T) {
	for _, stored := range listStoredKeys("", reflect.TypeFor[spec.App]()) {
		key, _ := NameSetting(stored, "1")
		option, _ := findOptionOf(key)
		if key != "" && option == "" {
			t.Errorf("%s is shown as %s, which is no key of an app file", stored, key)
		}
	}
}

func TestWhichValueWins(t *testing.T) {
	for _, c := range []struct {
		saved                     spec.Saved
		flags, key, value, origin string
	}{
		{spec.Saved{}, "", "instances", "2", "file"}, // the stored number is from scale
		{spec.Saved{Overrides: []string{"instances"}}, "", "instances", "5", "flag"},
		{spec.Saved{}, "", "env.A", `"file"`, "file"},
		{spec.Saved{Overrides: []string{"env.A"}}, "", "env.A", `"stored"`, "flag"},
		{spec.Saved{Overrides: []string{"env.A"}}, "-env A=new", "env.A", `"new"`, "flag"},
		{spec.Saved{Flags: map[string]string{"user": "www"}}, "", "uid", `"www"`, "flag"},
		{spec.Saved{Flags: map[string]string{"user": "www"}}, "-user ann", "uid", `"ann"`, "flag"},
		{spec.Saved{SharedByFlag: []string{"a"}}, "", "shared_paths", `["b","a"]`, "file and flag"},
		{spec.Saved{BuildByFlag: "saved"}, "", "build", `"make"`, "file"},
	} {
		app := spec.App{Name: "web", Dir: "/srv", Command: []string{"node"}, Workers: 2, Env: map[string]string{"A": "file"}}
		app.Bundle.SharedPaths, app.Bundle.Build = []string{"b"}, "make"
		old := spec.App{Name: "web", Workers: 5, Env: map[string]string{"A": "stored"}}
		old.Saved = c.saved
		flags := parsedFlags(t, NewFlags, c.flags)
		flags.AllowOverrides()
		resolved, err := Resolve(old, Given{Flags: flags, File: &app})
		app = resolved.App
		app.Bundle.Name = "uploaded"
		values := map[string]string{}
		for _, d := range spec.Diff(spec.App{}, app) {
			key, value := NameSetting(d.Key, d.To)
			values[key] = value
		}
		origin := FindOrigin(app, c.key, "file")
		if err != nil || values[c.key] != c.value || origin != c.origin {
			t.Errorf("%+v: got %s from %s, %v", c, values[c.key], origin, err)
		}
	}
}
