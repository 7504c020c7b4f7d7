package workers

import (
	"testing"

	"meshnode/store/spec"
)

func TestEveryAppHasOneZero(t *testing.T) {
	if !hasOneZero(nil, spec.App{}) || hasOneZero(nil, spec.App{Env: map[string]string{spec.DefaultInstanceVar: ""}}) {
		t.Error("the rule must apply to every app that does not set the variable itself")
	}
}
