//go:build linux && !client

package tool

import (
	"context"
	"fmt"
	"runtime"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/privilege"
)

// EvaluateUnprivileged runs an app's command and captures its output, like Evaluate, but without the node's ambient capabilities. If the
// command runs as another user it cannot gain privileges, just like that user's workers.
func EvaluateUnprivileged(ctx context.Context, e Evaluation) (result Answer, err error) {
	err = WithoutPrivileges(e.User != nil, func() (err error) {
		result, err = Evaluate(ctx, e)
		return err
	})
	return result, err
}

// WithoutPrivileges calls run on a dedicated thread that has no ambient capabilities and, if otherUser is true, has no_new_privs set.
func WithoutPrivileges(otherUser bool, run func() error) (err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked, so that the modified thread exits with the goroutine
		err = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0)
		if err == nil && otherUser {
			err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
		}
		if err != nil {
			err = fmt.Errorf("drop privileges: %w", err)
			return
		}
		err = privilege.ExplainDenial(run())
	}()
	<-done
	return err
}
