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

	"meshnode/node/host/tool"
	"meshnode/store/spec"
)

// cannotAsk matches what sh, psql, redis-cli, mariadb, mongosh and curl print when they have not reached the program. In a pipeline,
// the exit code is that of grep.
var cannotAsk = regexp.MustCompile(`(?i): (line )?\d+: .*: (command not found|not found|permission denied)|` +
	`(could not|couldn't|can't|failed to) connect|connection to server .* failed|connection (refused|reset)|econnrefused|` +
	`too many (clients|connections)|max number of clients|access denied for user|auth failed|wrongpass|noauth`)

// turnAwayTime is how long a program that is full may take to close a new connection.
const turnAwayTime = 100 * time.Millisecond

// Command passes if a shell command exits with 0. addr is the worker's. run provides the folder, environment, user and time limit.
func Command(line, addr string, run tool.Evaluation) Check {
	run.Command, run.Size = []string{"/bin/sh", "-c", line}, maxOutput
	saidYes := false
	return func(ctx context.Context) error {
		err := runCommand(ctx, run)
		// redis-cli prints the refusal of a full Redis as if it were the answer, so a no that would reset connections is verified.
		if saidYes && isNo(err) {
			full := turnsClientsAway(ctx, addr)
			if !full { // a client may have left meanwhile
				err = runCommand(ctx, run)
				full = isNo(err) && turnsClientsAway(ctx, addr)
			}
			if full {
				return fmt.Errorf("%w: %s closes new connections at once; it is probably at its connection limit", errNoAnswer, addr)
			}
		}
		saidYes = err == nil || saidYes && !isNo(err)
		return err
	}
}

func runCommand(ctx context.Context, run tool.Evaluation) error {
	answer, err := tool.EvaluateUnprivileged(ctx, run)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", errNoAnswer, err)
	case answer.Code < 0:
		return fmt.Errorf("%w: a signal ended the command", errNoAnswer)
	case answer.Code == 0:
		return nil
	}
	reason := fmt.Sprintf("the serves command exited with code %d", answer.Code)
	if output := cmp.Or(firstLine(answer.Err), firstLine(answer.Out)); output != "" {
		reason += ": " + output
	}
	const cannotRun, notFound = 126, 127 // of sh
	if answer.Code == notFound {
		return WithCause(spec.StandbyNoCommand, fmt.Errorf("%w: %s", errNoAnswer, reason))
	} else if answer.Code == cannotRun || cannotAsk.Match(answer.Err) {
		return fmt.Errorf("%w: %s", errNoAnswer, reason)
	}
	return errors.New(reason)
}

// turnsClientsAway reports whether a program accepts a connection and closes it without being asked anything.
func turnsClientsAway(ctx context.Context, addr string) bool {
	conn, err := dial(ctx, "tcp", addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(turnAwayTime))
	// A program that closes without a word may be a proxy whose target is gone, or may have ended.
	said, err := io.CopyN(io.Discard, conn, maxOutput)
	return said > 0 && err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}
