// Package remote tests working from another machine: the portable client, SSH, builds on a server, and exec.
package remote
