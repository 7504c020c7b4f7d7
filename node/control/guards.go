package control

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// changedGuards says which secrets, and which settings that keep clients out, differ between two versions of an app, such as
// "removes basic_auth, changes allow of /admin". It is empty if none does, or if there were none.
func changedGuards(old, app spec.App) string {
	before, after := guardsOf(old), guardsOf(app)
	if len(before) == 0 {
		clear(after)
	}
	for name, value := range old.Process.SecretEnv {
		if name != spec.BasicAuthPassword { // which is a guard
			before["the secret "+name], after["the secret "+name] = value, app.Process.SecretEnv[name]
		}
	}
	all := maps.Clone(before)
	maps.Copy(all, after)
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch was, is := before[name], after[name]; {
		case is == "":
			changes = append(changes, "removes "+name)
		case was == "": // the rule of a location takes the place of the site's
			changes = append(changes, "adds "+name)
		case was != is:
			changes = append(changes, "changes "+name)
		}
	}
	return strings.Join(changes, ", ")
}

// guardsOf returns the guards of an app by name, each with a text that differs if the guard does.
func guardsOf(app spec.App) map[string]string {
	guards := make(map[string]string)
	add := func(name string, isSet bool, value ...any) {
		if isSet {
			guards[name] = fmt.Sprintf("%q", value)
		}
	}
	addRules := func(where string, r spec.Rules) {
		add("basic_auth"+where, len(r.Users) > 0, r.Users)
		add("allow"+where, len(r.Allow) > 0, r.Allow)
		add("deny"+where, len(r.Deny) > 0, r.Deny)
	}
	addRules("", app.Web.Rules)
	for path, location := range app.Web.Locations {
		addRules(" of "+path, location.Rules)
		for _, key := range []string{"basic_auth", "allow", "deny"} {
			add(key+": false of "+path, slices.Contains(location.Off, key))
		}
	}
	add("client_ca", app.Web.ClientCA != "", app.Web.ClientCA)
	add("the password of its files", app.AsksPassword(), app.Variable(spec.BasicAuthUser), app.Variable(spec.BasicAuthPassword))
	return guards
}
