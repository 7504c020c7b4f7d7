// Package privilege stops child processes from inheriting the capabilities that the node needs for floating IP addresses and eBPF.
// systemd grants them as ambient capabilities, so every child would otherwise get them.
//
// Concurrency: all functions are safe for concurrent use.
//
// Read network.go, then users.go; client.go is the stub for client-only builds.
package privilege
