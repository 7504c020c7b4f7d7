// Package cgroup puts each worker in its own control group where the node may create them, and reads this process's resource limits. A
// limit that cannot be enforced is an error. Without cgroups, a nil *Groups does nothing.
//
// Concurrency: Groups is safe for concurrent use, but calls for the same group number must not overlap.
//
// Read groups.go, build.go, reserve.go, then cores.go and memory.go.
package cgroup
