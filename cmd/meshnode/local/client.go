//go:build !linux || client

package local

import (
	"context"
	"net"
	"net/netip"
	"time"

	"meshnode/node/api"
	"meshnode/node/config"
)

// HasNode reports whether this program can be a server's node.
const HasNode = false

// IsNode is false: no keeper starts this program.
func IsNode([]string) bool { return false }

// DiagnoseServer finds nothing, because this machine is no server.
func DiagnoseServer(context.Context, config.Settings) []api.Check { return nil }

// RunNode fails with ErrClientOnly.
func RunNode(context.Context, config.Settings, NodeOptions) error { return ErrClientOnly }

// ServeFiles fails with ErrClientOnly.
func ServeFiles(context.Context, FileServer) error { return ErrClientOnly }

// FindListener fails with ErrClientOnly.
func FindListener(net.Conn) (int, error) { return 0, ErrClientOnly }

// EndProcess fails with ErrClientOnly.
func EndProcess(_ context.Context, _ int, _, _ time.Duration) error { return ErrClientOnly }

// RerunAsRoot fails with ErrClientOnly.
func RerunAsRoot([]string, ...string) error { return ErrClientOnly }

// ListAddresses finds none, because this machine is no server.
func ListAddresses() []netip.Addr { return nil }

// AddProjectUsers fails with ErrClientOnly.
func AddProjectUsers(string) error { return ErrClientOnly }
