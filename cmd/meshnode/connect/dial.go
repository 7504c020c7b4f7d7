package connect

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Dialer opens a connection to a node's control API.
type Dialer func(ctx context.Context) (net.Conn, error)

// DialSocket returns the dialer of a node on this machine. passed is as in DialError.
func DialSocket(path, passed string) Dialer {
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
		if err != nil {
			return nil, &DialError{Path: path, Passed: passed, Err: err}
		}
		return conn, nil
	}
}

// DialError says why a node cannot be talked to, and what to do.
type DialError struct {
	Path   string
	Remote bool   // Path is the address of another server, or names a context
	Passed string // the context in use, where a node of this machine comes before it
	Err    error
}

func (e *DialError) Unwrap() error { return e.Err }

func (e *DialError) Error() string {
	if e.Passed != "" {
		return (&DialError{Path: e.Path, Err: e.Err}).Error() + "; for the cluster of the context in use: -context " + e.Passed
	}
	switch {
	case e.Remote:
		return fmt.Sprintf("%s cannot be reached: %v", e.Path, e.Err)
	case errors.Is(e.Err, fs.ErrNotExist):
		return fmt.Sprintf("no node is running here (no socket at %s); start one with: meshnode; what is in its way: meshnode doctor",
			e.Path)
	case errors.Is(e.Err, syscall.ECONNREFUSED):
		return fmt.Sprintf("no node is running here (nobody answers at %s); start one with: meshnode; what is in its way: meshnode "+
			"doctor", e.Path)
	case errors.Is(e.Err, fs.ErrPermission):
		return fmt.Sprintf("you may not talk to the node here (no permission for %s); try it as root or as the node's user; "+
			"an app needs manages_cluster", e.Path)
	default:
		return fmt.Sprintf("the node cannot be reached at %s: %v", e.Path, e.Err)
	}
}

// serverTime is how long one server may take to answer before the next is asked.
const serverTime = 5 * time.Second

// DialContext returns the dialer of a context with a certificate. Each connection goes to the first server that answers.
func DialContext(name string, saved Context) Dialer {
	return func(ctx context.Context) (net.Conn, error) {
		return tryInOrder(ctx, "the context "+name, saved.Addresses, func(addr string) (net.Conn, error) {
			dial, err := DialWithCertificate([]byte(saved.Certificate), addr)
			if err != nil {
				return nil, err
			}
			limited, cancel := context.WithTimeout(ctx, serverTime)
			defer cancel()
			return dial(limited)
		})
	}
}

// tryInOrder returns what the first server gives that can be reached. Its error has each reason once, behind its servers.
func tryInOrder[T any](ctx context.Context, cluster string, addrs []string, try func(addr string) (T, error)) (none T, _ error) {
	var reasons []string
	silent := make(map[string][]string) // servers by reason
	for _, addr := range addrs {
		got, err := try(addr)
		if err == nil {
			return got, nil
		}
		if ctx.Err() != nil {
			return none, ctx.Err()
		}
		why := whySilent(err)
		if !slices.Contains(reasons, why) {
			reasons = append(reasons, why)
		}
		silent[why] = append(silent[why], addr)
	}
	for i, why := range reasons {
		reasons[i] = strings.Join(silent[why], ", ") + ": " + why
	}
	return none, &DialError{Remote: true, Path: cluster, Err: errors.New(strings.Join(reasons, "; "))}
}

// whySilent says in a few words why a server was not reached, and what to do.
func whySilent(err error) string {
	var name *net.DNSError
	var slow net.Error
	switch {
	case errors.As(err, &name):
		return "there is no server of that name; look at the address"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "nothing listens there; look whether the node runs"
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &slow) && slow.Timeout():
		return fmt.Sprintf("no answer within %s; look whether the server is up, and lets you in at that port", serverTime)
	}
	return err.Error()
}

// PlainError drops what the layers between wrapped around an error that says it all.
func PlainError(err error) error {
	var dial *DialError
	if errors.As(err, &dial) {
		return dial
	}
	return err
}
