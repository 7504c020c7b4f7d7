//go:build !linux || client

package cgroup

import "runtime"

// UsableCores returns the number of CPU cores of this machine.
func UsableCores(string) int { return runtime.NumCPU() }
