package serves

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"time"

	"meshnode/node/host/processes/tool"
	"meshnode/store/spec"
)

// unreachablePattern matches the errors that sh, psql, redis-cli, mariadb, mongosh and curl print when they cannot query the program. The
// exit code does not show this, because a pipeline returns the code of its final grep.
var unreachablePattern = regexp.MustCompile(`(?i): (line )?\d+: .*: (command not found|not found|permission denied)|` +
	`(could not|couldn't|can't|failed to) connect|connection to server .* failed|connection (refused|reset)|econnrefused|` +
	`too many (clients|connections)|max number of clients|access denied for user|auth failed|wrongpass|noauth`)

// rejectTimeout is how long a program at its connection limit may take to close a new connection.
const rejectTimeout = 100 * time.Millisecond

// NewCommandCheck returns a check that passes if the shell command exits with 0. addr is the worker's address; opts provides the folder,
// environment, user and timeout.
func NewCommandCheck(line, addr string, opts tool.Evaluation) Check {
	opts.Command, opts.Size = []string{"/bin/sh", "-c", line}, maxOutput
	wasPassing := false
	return func(ctx context.Context) error {
		err := runCommand(ctx, opts)
		// redis-cli prints a connection limit error like a normal reply, so verify a failure before it resets connections.
		if wasPassing && isDefiniteNo(err) {
			full := isRejectingClients(ctx, addr)
			if !full { // a client may have disconnected meanwhile
				err = runCommand(ctx, opts)
				full = isDefiniteNo(err) && isRejectingClients(ctx, addr)
			}
			if full {
				return fmt.Errorf("%w: %s closes new connections at once; it is probably at its connection limit", errInconclusive, addr)
			}
		}
		wasPassing = err == nil || (wasPassing && !isDefiniteNo(err))
		return err
	}
}

func runCommand(ctx context.Context, opts tool.Evaluation) error {
	result, err := tool.EvaluateUnprivileged(ctx, opts)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", errInconclusive, err)
	case result.Code < 0:
		return fmt.Errorf("%w: a signal ended the command", errInconclusive)
	case result.Code == 0:
		return nil
	}
	reason := fmt.Sprintf("the serves command exited with code %d", result.Code)
	if output := cmp.Or(firstLine(result.Err), firstLine(result.Out)); output != "" {
		reason += ": " + output
	}
	const cannotRun, notFound = 126, 127 // exit codes of sh
	if result.Code == notFound {
		return WithCause(spec.StandbyNoCommand, fmt.Errorf("%w: %s", errInconclusive, reason))
	} else if result.Code == cannotRun || unreachablePattern.Match(result.Err) {
		return fmt.Errorf("%w: %s", errInconclusive, reason)
	}
	return errors.New(reason)
}

// isRejectingClients reports whether the program accepts a connection, sends a message and closes it unprompted.
func isRejectingClients(ctx context.Context, addr string) bool {
	conn, err := dialContext(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(rejectTimeout))
	// A close without data does not count: the program may have exited, or be a proxy whose target is gone.
	n, err := io.CopyN(io.Discard, conn, maxOutput)
	return n > 0 && err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}
