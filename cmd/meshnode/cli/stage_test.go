package cli

import (
	"strings"
	"testing"

	"meshnode/node/api"
	"meshnode/store/spec"
)

func TestStageIsKeptApartFromItsOriginal(t *testing.T) {
	term := offline(t)
	original := spec.App{Name: "web", Dir: "/srv", Command: []string{"node"},
		Env: map[string]string{"DB": "db://a", "CACHE": "db://b", "MODE": "x"}}
	original.Process.SecretEnv, original.Release = map[string]string{"KEY": "k"}, 3
	app, err := newStagedCopy(term.console, original, "qa")
	if err != nil || app.Name != "web-qa" || len(app.Process.SecretEnv) > 0 || !strings.Contains(term.errs.String(), "of web (KEY)") {
		t.Errorf("got %+v, %v, and %q", app, err, term.errs)
	}
	app.Env = map[string]string{"DB": "db://a", "CACHE": "db://c", "MODE": "x"}
	client := pipedClient(t, always(api.OpApps, api.Apps{"web": original}),
		always(api.OpMatchSecrets, api.KeptAnswer{Names: []string{"KEY"}}))
	if warnOfSameValues(t.Context(), term.console, client, app.WithStage("qa"), "web"); !strings.Contains(term.errs.String(),
		"the same DB, KEY as web;") {
		t.Errorf("got %q, want a warning about DB and KEY", term.errs)
	}
}
