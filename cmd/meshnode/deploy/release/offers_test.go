package release

import (
	"slices"
	"testing"

	"meshnode/store/spec"
)

func TestOnlyALiteralCountsAsCommitted(t *testing.T) {
	o := origins{text: `const base = process.env.BASE || 'http://localhost'
		env: { LEVEL: 'info', "POOL": 5, API: base, FLAG: process.env.FLAG, OTHER: true, ...process.env }`}
	app := spec.App{Env: map[string]string{"LEVEL": "info", "POOL": "5", "API": "http://localhost", "FLAG": "true", "SHLVL": "5"}}

	want := []offer{{name: "API", value: "http://localhost"}, {name: "FLAG", value: "true"}, {name: "SHLVL", value: "5", isUnlisted: true}}
	if got := o.listOffers([]spec.App{app}); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestCIWithoutARecordIsComparedWithTheLastDeploy(t *testing.T) {
	rotated := spec.App{}.WithOverride(spec.VariableOverride+"KEY", true)
	for _, tt := range []struct {
		comparison
		wantNew, wantKnown bool
	}{
		{comparison{holder: rotated, isTraced: true, wasDeployed: true}, false, true},
		{comparison{holder: rotated, isTraced: true}, true, true},
		{comparison{holder: rotated}, true, false},
		{comparison{}, true, true},
	} {
		tt.name = "KEY"
		if isNew, isKnown := tt.isNewToCI(); isKnown != tt.wantKnown || (isKnown && isNew != tt.wantNew) {
			t.Errorf("%+v: new %t, known %t", tt.comparison, isNew, isKnown)
		}
	}
}
