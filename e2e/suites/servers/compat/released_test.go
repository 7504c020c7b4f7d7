package compat

import (
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/former"
)

func TestUpgradeOfTheLastRelease(t *testing.T) {
	lab.Beside(t)
	former.UpgradeCluster(t, fixture.LastRelease())
}
