package api

import (
	"net/http/httptest"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestScopeSurvivesTheAddress(t *testing.T) {
	for _, c := range []struct {
		scope       Scope
		shop, other bool
	}{
		{Scope{}, true, true},
		{Brief(), false, false},
		{Only("my shop&"), true, false},
		{Brief(strings.Repeat("x", maxScopeQueryBytes)), true, true},
	} {
		got, err := Scope{}.from(Request{http: httptest.NewRequestWithContext(t.Context(), "GET", "/?"+c.scope.values().Encode(), nil)})
		if err != nil ||
			got.Has("my shop&") != c.shop ||
			got.Has("other") != c.other ||
			got.Brief != c.scope.Brief {
			t.Errorf("%+v arrives as %+v: %v", c.scope, got, err)
		}
	}
}

func TestAppsHideValues(t *testing.T) {
	app := spec.App{Env: map[string]string{"PLAIN": "seen"}}
	app.Process.SecretEnv = map[string]string{"SECRET": "sealed"}
	for role, plain := range map[string]string{RoleAdmin: "seen", RoleViewer: spec.Unseen} {
		got := prepareResponse(Caller{Role: role}, nil, Apps{"shop": app}).(Apps)["shop"]
		if got.Env["PLAIN"] != plain || got.Process.SecretEnv["SECRET"] != spec.Masked {
			t.Errorf("%s sees %v and %v", role, got.Env, got.Process.SecretEnv)
		}
	}
}

func TestLongListOfAppsGetsNoOthers(t *testing.T) {
	f := newFake()
	f.apps = Apps{"shop": {Name: "shop"}, "foreign": {Name: "foreign"}}
	_, client, _ := serve(t, f, true)
	apps, err := client.Apps(t.Context(), []string{"shop", strings.Repeat("x", maxScopeQueryBytes)})
	if err != nil || len(apps) != 1 || apps["shop"].Name != "shop" {
		t.Errorf("got %v, %v", apps, err)
	}
}
