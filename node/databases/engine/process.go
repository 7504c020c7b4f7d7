package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"meshnode/node/host/processes/tool"
)

type program struct {
	command, env []string
	user         *syscall.Credential // nil for the node's own
	in           io.Reader
	out          io.Writer // nil adds it to the error
}

// tail keeps the end of a program's messages.
type tail []byte

func (t *tail) Write(b []byte) (int, error) {
	const limit = 500
	*t = append(*t, b...)
	*t = (*t)[max(len(*t)-limit, 0):]
	return len(b), nil
}

func (p program) run(ctx context.Context) error {
	if p.command[0] == "" {
		return ErrNotInstalled
	}
	var messages tail
	cmd := exec.CommandContext(ctx, p.command[0], p.command[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = "/", append([]string{"LC_ALL=C.UTF-8", "PATH=/usr/bin:/bin"}, p.env...), time.Minute
	cmd.Stdin, cmd.Stdout, cmd.Stderr = p.in, cmp.Or[io.Writer](p.out, &messages), &messages
	// SIGINT lets PostgreSQL end its children, and free its shared memory.
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.user, Pdeathsig: syscall.SIGINT, Setsid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	err := tool.WithoutPrivileges(p.user != nil, func() error {
		err := cmd.Start()
		if err != nil {
			return err
		}
		// Best effort: if memory runs out, this work is to end before an app or a database does.
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", cmd.Process.Pid), []byte("1000"), 0)
		return cmd.Wait()
	})
	if err == nil {
		return nil
	}
	said := strings.Join(strings.Fields(strings.ToValidUTF8(string(messages), "")), " ")
	return cmp.Or(context.Cause(ctx), errors.New(cmp.Or(said, filepath.Base(p.command[0])+": "+err.Error())))
}

// serveWhile runs a server, waits until ping succeeds, and stops the server after use.
func (p program) serveWhile(ctx context.Context, ping, use func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	defer func() {
		cancel(nil)
		<-done
	}()
	go func() {
		defer close(done)
		cancel(p.run(ctx))
	}()
	err := await(ctx, ping)
	if err == nil {
		err = use(ctx)
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// await repeats check until it succeeds, and returns its last error if ctx ends first.
func await(ctx context.Context, check func(context.Context) error) error {
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// findUser returns the engine's system user if the node is root, as which no instance may run.
func findUser(name string) (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil //nolint:nilnil // the node's own user
	}
	u, err := user.Lookup(name)
	if err != nil {
		return nil, ErrNotInstalled
	}
	uid, uidErr := strconv.ParseUint(u.Uid, 10, 32)
	gid, gidErr := strconv.ParseUint(u.Gid, 10, 32)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, cmp.Or(uidErr, gidErr)
}

// ScratchPattern matches the folders of scratch instances, which a killed node leaves behind.
const ScratchPattern = "scratch-*"

func withScratch(folder, userName string, use func(dir string, owner *syscall.Credential) error) error {
	owner, err := findUser(userName)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(folder, ScratchPattern)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if owner != nil {
		err = os.Chown(dir, int(owner.Uid), int(owner.Gid))
	}
	if err != nil {
		return err
	}
	return use(dir, owner)
}

func dial(ctx context.Context, network, addr string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: 5 * time.Second}
	dialer.SetMultipathTCP(false)
	return dialer.DialContext(ctx, network, addr)
}
