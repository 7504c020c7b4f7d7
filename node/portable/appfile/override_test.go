package appfile

import (
	"testing"

	"meshnode/store/spec"
)

func TestOverriddenMaxIsReported(t *testing.T) {
	old := spec.App{Name: "shop", Workers: 3}.WithOverride(spec.WorkersOverride, true)
	if app, hidden := keepOverrides(spec.App{Name: "shop"}, old); app.Workers != 3 || len(hidden) != 1 {
		t.Errorf("%d workers, and %q is reported", app.Workers, hidden)
	}
}
