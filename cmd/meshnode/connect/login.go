package connect

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/yamux"

	"meshnode/cmd/meshnode/display/screen"
)

// LoginOptions configures StartLogin.
type LoginOptions struct {
	To      SSHAddress
	Command string
	Environ []string
	// Notices receives ssh's stderr if the login is slow; it may hold a prompt such as a Tailscale authentication URL.
	Notices io.Writer
	// HasAlternative shortens the connect timeout, because another server can be tried.
	HasAlternative bool
	Compress       bool
	NoPrompt       bool
}

// Login is a running ssh process. Writes go to the remote command's stdin. The caller must call Close.
type Login struct {
	io.WriteCloser
	stdout      *bufio.Reader
	stderr      tailBuffer
	noticeTimer *time.Timer
	wait        func() (exitCode int)
	cancel      context.CancelFunc
	session     *yamux.Session
}

// StartLogin runs the user's ssh client. Cancelling ctx terminates the process.
func StartLogin(ctx context.Context, opts LoginOptions) (*Login, error) {
	timeout := 6 * perServerTimeout
	if opts.HasAlternative {
		timeout = perServerTimeout
	}
	options := defaultTimeoutOptions(opts.To.ReadConfig(ctx, opts.Environ), timeout)
	if opts.Compress {
		options = append(options, "-C")
	}
	if opts.NoPrompt {
		options = append(options, "-o", "BatchMode=yes")
	}
	l := &Login{}
	ctx, l.cancel = context.WithCancel(ctx)
	// ssh stays in our process group so that it can prompt on the terminal.
	cmd := exec.CommandContext(ctx, "ssh", append(options, opts.To.buildArgs(opts.Command)...)...)
	cmd.Env, cmd.Stderr, cmd.WaitDelay = opts.Environ, &l.stderr, 200*time.Millisecond
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // lets ssh restore terminal echo
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := cmp.Or(errIn, errOut, cmd.Start()); err != nil {
		if l.cancel(); errors.Is(err, exec.ErrNotFound) {
			err = errors.New("ssh is not installed on this machine")
		}
		return nil, err
	}
	context.AfterFunc(ctx, func() { out.Close() }) // a ProxyCommand may outlive ssh
	l.WriteCloser, l.stdout = in, bufio.NewReader(out)
	l.noticeTimer = time.AfterFunc(2*perServerTimeout+time.Second, func() { fmt.Fprint(opts.Notices, screen.Text(l.stderr.String())) })
	l.wait = sync.OnceValue(func() int {
		defer l.cancel()
		in.Close()
		out.Close()
		_ = cmd.Wait() // stderr is more informative
		return cmd.ProcessState.ExitCode()
	})
	return l, nil
}

const maxLoginOutputBytes = 1 << 20

// AwaitLine returns the rest of the next line that starts with prefix. If there is none, it ends the login and returns ssh's error.
func (l *Login) AwaitLine(prefix string) (string, error) {
	defer l.noticeTimer.Stop()
	var skipped tailBuffer
	for read := 0; read < maxLoginOutputBytes; {
		line, err := l.stdout.ReadSlice('\n')
		if rest, found := strings.CutPrefix(string(line), prefix); found && err == nil {
			return strings.TrimSpace(rest), nil
		}
		_, _ = skipped.Write(line) // never fails
		if read += len(line); err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			break
		}
	}
	code := l.wait()
	return "", &loginError{code: code, stdout: skipped.String(), stderr: l.stderr.String()}
}

// AwaitRelay waits for the greeting (minus its leading newline) that ServeRelay prints on the server. Then OpenStream may be used.
func (l *Login) AwaitRelay() (err error) {
	if _, err = l.AwaitLine(relayGreeting[1:]); err == nil {
		l.session, err = yamux.Client(pipePair{l.stdout, l.WriteCloser}, newMuxConfig())
	}
	return err
}

// OpenStream opens a connection through the relay.
func (l *Login) OpenStream() (net.Conn, error) { return l.session.Open() }

// Close terminates ssh and waits for it to exit.
func (l *Login) Close() {
	l.noticeTimer.Stop()
	l.cancel()
	l.wait()
}

type tailBuffer struct {
	mu   sync.Mutex
	text []byte
}

func (t *tailBuffer) Write(b []byte) (int, error) {
	const maxBytes = 4 << 10
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, b...)
	t.text = t.text[max(len(t.text)-maxBytes, 0):]
	return len(b), nil
}

func (t *tailBuffer) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.ReplaceAll(string(t.text), "\r", "")
}

type loginError struct {
	code           int
	stdout, stderr string
}

// Error includes several lines of output, because the last line often only says that the connection was closed.
func (e *loginError) Error() string {
	const sshFailed, maxLines = 255, 5
	lines := slices.Concat(lastLines(e.stdout, maxLines), lastLines(e.stderr, maxLines))
	if _, remoteMsg, found := strings.Cut("\n"+e.stderr, "\nmeshnode: "); found && e.code != sshFailed {
		lines = lastLines(remoteMsg, maxLines)
	}
	return cmp.Or(strings.Join(lines, "; "), fmt.Sprintf("ssh has ended with exit code %d", e.code))
}

func lastLines(text string, count int) (lines []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, strings.TrimSuffix(strings.TrimPrefix(line, "ssh: "), "."))
		}
	}
	lines = slices.Compact(lines)
	return lines[max(len(lines)-count, 0):]
}
