package connect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"meshnode/node/portable/config"
)

// Dialer opens a connection to a node's control API.
type Dialer func(ctx context.Context) (net.Conn, error)

// DialSocket returns a Dialer for the local node's Unix socket. skippedContext is only used in errors; see DialError.
func DialSocket(path, skippedContext string) Dialer {
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
		if err != nil {
			return nil, &DialError{Path: path, Passed: skippedContext, Err: err}
		}
		return conn, nil
	}
}

// DialError explains why a node is unreachable and suggests a fix.
type DialError struct {
	Path   string
	Remote bool   // Path is a remote address or names a context, not a socket
	Passed string // the selected context (a saved remote cluster), if it was passed over for the local node
	Err    error
}

func (e *DialError) Unwrap() error { return e.Err }

func (e *DialError) Error() string {
	if e.Passed != "" {
		return (&DialError{Path: e.Path, Err: e.Err}).Error() + "; for the cluster of the context in use: -context " + e.Passed
	}
	_, notRemoved := os.Stat(filepath.Join(filepath.Dir(e.Path), config.RemovedFile))
	switch {
	case e.Remote:
		return fmt.Sprintf("%s cannot be reached: %v", e.Path, e.Err)
	case notRemoved == nil:
		return config.DescribeRemoval(filepath.Dir(e.Path))
	case errors.Is(e.Err, fs.ErrNotExist):
		return fmt.Sprintf("no node is running here (no socket at %s); start one with: meshnode; to find problems: meshnode doctor",
			e.Path)
	case errors.Is(e.Err, syscall.ECONNREFUSED):
		return fmt.Sprintf("no node is running here (nobody answers at %s); start one with: meshnode; to find problems: meshnode "+
			"doctor", e.Path)
	case errors.Is(e.Err, fs.ErrPermission):
		return fmt.Sprintf("you may not talk to the node here (no permission for %s); try it as root or as the node's user; "+
			"an app needs manages_cluster", e.Path)
	default:
		return fmt.Sprintf("the node cannot be reached at %s: %v", e.Path, e.Err)
	}
}

const perServerTimeout = 5 * time.Second

func describeDialFailure(err error) string {
	var dnsErr *net.DNSError
	var netErr net.Error
	switch {
	case errors.As(err, &dnsErr):
		return "there is no server of that name; look at the address"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "nothing listens there; look whether the node runs"
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &netErr) && netErr.Timeout():
		return fmt.Sprintf("no answer within %s; look whether the server is up, and lets you in at that port", perServerTimeout)
	}
	return err.Error()
}

// UnwrapDialError returns the *DialError in err's chain, whose message needs no added context, or else err.
func UnwrapDialError(err error) error {
	var dialErr *DialError
	if errors.As(err, &dialErr) {
		return dialErr
	}
	return err
}
