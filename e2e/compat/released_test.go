package compat

import (
	"testing"

	"meshnode/e2e/fixture"
	"meshnode/e2e/former"
	"meshnode/e2e/lab"
)

func TestUpgradeOfTheLastRelease(t *testing.T) {
	lab.Beside(t)
	former.UpgradeCluster(t, fixture.LastRelease())
}
