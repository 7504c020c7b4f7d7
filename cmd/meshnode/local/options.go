package local

import (
	"context"
	"errors"
	"fmt"
	"io"

	"meshnode/store/spec"
)

// ErrClientOnly is returned by the client-only build for operations that need a server.
var ErrClientOnly = errors.New("this needs a node, which runs only on Linux, and this program is only the client; do it on a server")

// NodeOptions are the inputs of RunNode other than the node's settings.
type NodeOptions struct {
	Out     io.Writer
	Version string
	// LoadApp, if non-nil, loads the app given to "meshnode run". It is called only if the app has not been submitted to the cluster yet: a
	// config file is evaluated once, and the files it refers to may be gone when the node restarts.
	LoadApp func(ctx context.Context) (*spec.App, error)
}

// ExitError carries the exit code of a node that has already printed why it exited.
type ExitError struct{ Code int }

func (e ExitError) Error() string { return fmt.Sprintf("exit code %d", e.Code) }

// FileServer holds the flags of "serve -here", which serves files without a node. Other settings come from PM2's environment variables.
type FileServer struct {
	Folder, Port   string
	SPA, Listing   bool   // fall back to index.html; list directories
	User, Password string // for basic auth
	Getenv         func(name string) string
	Abs            func(path string) string
	Printf         func(format string, args ...any)
}
