//go:build !linux || client

package privilege

// Withhold calls start. The client has no capabilities to withhold.
func Withhold(start func() error) error { return start() }
