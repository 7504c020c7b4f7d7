//go:build !linux || client

package local

import (
	"context"
	"net"
	"net/netip"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// HasNode reports whether this build can run a node.
const HasNode = false

// IsNode reports whether this process was started as a node, which is never true in a client-only build.
func IsNode([]string) bool { return false }

// DiagnoseServer returns no checks in a client-only build.
func DiagnoseServer(context.Context, config.Settings) []api.Check { return nil }

// RunNode fails with ErrClientOnly.
func RunNode(context.Context, config.Settings, NodeOptions) error { return ErrClientOnly }

// ServeFiles fails with ErrClientOnly.
func ServeFiles(context.Context, FileServer) error { return ErrClientOnly }

// PeerPID fails with ErrClientOnly.
func PeerPID(net.Conn) (int, error) { return 0, ErrClientOnly }

// TerminateProcess fails with ErrClientOnly.
func TerminateProcess(_ context.Context, _ int, _, _ time.Duration) error { return ErrClientOnly }

// RerunAsRoot fails with ErrClientOnly.
func RerunAsRoot([]string, ...string) error { return ErrClientOnly }

// ListAddresses returns no addresses in a client-only build.
func ListAddresses() []netip.Addr { return nil }

// AddProjectUsers fails with ErrClientOnly.
func AddProjectUsers(string) error { return ErrClientOnly }
