package tutorial

import (
	"testing"

	"meshnode/e2e/lab/machines"
)

const (
	servers = machines.Servers
	domain  = machines.Domain
)

// world adds the steps that only this suite takes.
type world struct{ *machines.World }

func newWorld(t *testing.T, disk string) *world {
	t.Helper()
	return &world{machines.Boot(t, disk)}
}
