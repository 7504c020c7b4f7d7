package control

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// changedGuards describes changes to secrets and guards (access restrictions), like "removes basic_auth". It is "" if old had none.
func changedGuards(old, app spec.App) string {
	before, after := guardFingerprints(old), guardFingerprints(app)
	if len(before) == 0 {
		clear(after)
	}
	for name, value := range old.Process.SecretEnv {
		if name != spec.BasicAuthPassword { // covered by guardFingerprints
			before["the secret "+name], after["the secret "+name] = value, app.Process.SecretEnv[name]
		}
	}
	all := maps.Clone(before)
	maps.Copy(all, after)
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		switch oldValue, newValue := before[name], after[name]; {
		case newValue == "":
			changes = append(changes, "removes "+name)
		case oldValue == "": // additions matter too: a location's rule overrides the site's
			changes = append(changes, "adds "+name)
		case oldValue != newValue:
			changes = append(changes, "changes "+name)
		}
	}
	return strings.Join(changes, ", ")
}

// guardFingerprints maps each guard's name to a string that changes with it. location.Off lists the site's guards disabled for a path.
func guardFingerprints(app spec.App) map[string]string {
	guards := make(map[string]string)
	add := func(name string, isSet bool, value ...any) {
		if isSet {
			guards[name] = fmt.Sprintf("%q", value)
		}
	}
	addRules := func(suffix string, r spec.Rules) {
		add("basic_auth"+suffix, len(r.Users) > 0, r.Users)
		add("allow"+suffix, len(r.Allow) > 0, r.Allow)
		add("deny"+suffix, len(r.Deny) > 0, r.Deny)
	}
	addRules("", app.Web.Rules)
	for path, location := range app.Web.Locations {
		addRules(" of "+path, location.Rules)
		for _, key := range []string{"basic_auth", "allow", "deny"} {
			add(key+": false of "+path, slices.Contains(location.Off, key))
		}
	}
	add("client_ca", app.Web.ClientCA != "", app.Web.ClientCA)
	add("the password of its files", app.NeedsPassword(), app.Variable(spec.BasicAuthUser), app.Variable(spec.BasicAuthPassword))
	return guards
}
