package passwords

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// sampleHashes returns hashes of one password, made by htpasswd with -B, -m, -s, -2 and -5, and by openssl passwd -1.
func sampleHashes() []string {
	return []string{
		"$2y$05$i2nl.biOjC5snNIxZqbZTeK6hzABjWyLh7S.eeE68KS1xuznRxr2q", "$apr1$AAPhaMCW$GMrnSEcFeXHOLT3vHwplY1", "{SHA}8UD9IbKwSVQa43L8o9BuL4/fMdA=",
		"$5$S57d8rp2g3mHqeRU$hcwgHZVdcGCcjbw06HQnV3.2YlcEEM1aj1ZX6m6zQLB",
		"$6$eWrEg6OeK211VQRY$.o/Fzjt3zFw30695lNzfyWX3TPqkMbxRa32Zam0uiF9wVJFADcdAtQZ9CJ1.gNzJZEtfJuI4iUGUu3dsxEPj/1", "$1$ZT/CJbfF$phLTyJ4xiD36bg3PoOjJB.",
	}
}

func TestHashesOfOtherPrograms(t *testing.T) {
	for _, hash := range sampleHashes() {
		if !spec.IsHashed(hash) ||
			!Matches(hash, "sécret 1") ||
			Matches(hash, "sécret 2") ||
			Matches(hash, "") {
			t.Errorf("%s is not understood", hash)
		}
	}
	for _, hash := range []string{"", "sécret 1", "$apr1$", "$2y$99$x", "{SHA}", "$7$x"} {
		if Matches(hash, "sécret 1") {
			t.Errorf("%q matches", hash)
		}
	}
}

// An app stores only hashes, and an unchanged password keeps its hash so that it does not count as a change.
func TestAppsKeepHashes(t *testing.T) {
	appWith := func(users, admins map[string]string) spec.App {
		return spec.App{Name: "shop",
			Care: spec.Care{Web: spec.Web{Rules: spec.Rules{Users: users},
				Locations: map[string]spec.Location{"/admin": {Rules: spec.Rules{Users: admins}}}}}}
	}
	given := appWith(map[string]string{"ann": "secret", "bob": sampleHashes()[1]}, map[string]string{"ann": "other"})
	first, err := HashAll(given, spec.App{})
	if err != nil || !first.Web.Hashed() || !Matches(first.Web.Rules.Users["ann"], "secret") ||
		first.Web.Rules.Users["bob"] != sampleHashes()[1] || given.Web.Rules.Users["ann"] != "secret" {
		t.Fatalf("%+v %v", first.Web, err)
	}
	again, err := HashAll(appWith(map[string]string{"ann": "secret", "bob": spec.Masked}, map[string]string{"ann": "changed"}), first)
	if err != nil || len(spec.Diff(first, again)) != 1 || !Matches(again.Web.Locations["/admin"].Users["ann"], "changed") {
		t.Errorf("%+v %v", spec.Diff(first, again), err)
	}
	values := map[string]string{"=ann": "secret", "=bob": sampleHashes()[1], "/admin=ann": "secret", "/admin=bob": "x", "TOKEN": "secret"}
	if got := strings.Join(ListUnchanged(first, values), " "); got != "=ann =bob" {
		t.Errorf("kept are %s", got)
	}
	for _, users := range []map[string]string{{"new": spec.Masked}, {"ann": strings.Repeat("x", 80)}} {
		if _, err := HashAll(appWith(users, nil), first); api.CodeOf(err) != api.CodeInvalid || strings.Contains(err.Error(), "xx") {
			t.Errorf("%v: %v", users, err)
		}
	}
	if shown := first.Masked(); shown.Web.Rules.Users["ann"] != spec.Masked || shown.Web.Locations["/admin"].Users["ann"] != spec.Masked || !first.Web.Hashed() {
		t.Errorf("%+v of %+v", shown.Web, first.Web)
	}
}
