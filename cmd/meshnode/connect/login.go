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

	"meshnode/cmd/meshnode/screen"
)

// LoginOptions are what StartLogin needs.
type LoginOptions struct {
	To      SSHAddress
	Command string
	Environ []string
	// Notices gets what ssh prints during a login that takes long, such as a URL that Tailscale wants visited.
	Notices io.Writer
	// HasAlternative gives a silent server up early, because another one can be tried.
	HasAlternative bool
	Compress       bool
}

// Login is a running ssh. What is written to it is the input of its command. It needs Close.
type Login struct {
	io.WriteCloser
	output  *bufio.Reader
	errors  tail
	slow    *time.Timer
	wait    func() (exitCode int)
	cancel  context.CancelFunc
	session *yamux.Session
}

// StartLogin starts the user's ssh, which ends with ctx.
func StartLogin(ctx context.Context, o LoginOptions) (*Login, error) {
	limit := 6 * serverTime
	if o.HasAlternative {
		limit = serverTime
	}
	options := chooseTimeouts(o.To.ReadConfig(ctx, o.Environ), limit)
	if o.Compress {
		options = append(options, "-C")
	}
	l := &Login{}
	ctx, l.cancel = context.WithCancel(ctx)
	// It stays in this process group, because it may have to ask at the terminal.
	cmd := exec.CommandContext(ctx, "ssh", append(options, o.To.arguments(o.Command)...)...)
	cmd.Env, cmd.Stderr, cmd.WaitDelay = o.Environ, &l.errors, 200*time.Millisecond
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that it turns the terminal's echo on again
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := cmp.Or(errIn, errOut, cmd.Start()); err != nil {
		if l.cancel(); errors.Is(err, exec.ErrNotFound) {
			err = errors.New("ssh is not installed on this machine")
		}
		return nil, err
	}
	context.AfterFunc(ctx, func() { out.Close() }) // a ProxyCommand may outlive ssh
	l.WriteCloser, l.output = in, bufio.NewReader(out)
	l.slow = time.AfterFunc(2*serverTime+time.Second, func() { fmt.Fprint(o.Notices, screen.Text(l.errors.String())) })
	l.wait = sync.OnceValue(func() int {
		defer l.cancel()
		in.Close()
		out.Close()
		_ = cmd.Wait() // its messages say more than this error
		return cmd.ProcessState.ExitCode()
	})
	return l, nil
}

// maxLoginOutput is how much a server's login scripts may print (bytes).
const maxLoginOutput = 1 << 20

// AwaitLine returns the rest of the next line that begins with prefix. If none comes, it ends the login and says why.
func (l *Login) AwaitLine(prefix string) (string, error) {
	defer l.slow.Stop()
	var skipped tail
	for read := 0; read < maxLoginOutput; {
		line, err := l.output.ReadSlice('\n')
		if rest, found := strings.CutPrefix(string(line), prefix); found && err == nil {
			return strings.TrimSpace(rest), nil
		}
		_, _ = skipped.Write(line) // it takes everything
		if read += len(line); err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			break
		}
	}
	code := l.wait()
	return "", &loginError{code: code, output: skipped.String(), errors: l.errors.String()}
}

// AwaitRelay returns when the command has called ServeRelay. From then on the login carries the streams of OpenStream.
func (l *Login) AwaitRelay() (err error) {
	if _, err = l.AwaitLine(relayGreeting[1:]); err == nil {
		l.session, err = yamux.Client(pipePair{l.output, l.WriteCloser}, muxConfig())
	}
	return err
}

// OpenStream opens a connection through the relay.
func (l *Login) OpenStream() (net.Conn, error) { return l.session.Open() }

// Close ends ssh, and waits for that.
func (l *Login) Close() {
	l.slow.Stop()
	l.cancel()
	l.wait()
}

// tail keeps the end of what is written to it.
type tail struct {
	mu   sync.Mutex
	text []byte
}

func (t *tail) Write(b []byte) (int, error) {
	const kept = 4 << 10
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, b...)
	t.text = t.text[max(len(t.text)-kept, 0):]
	return len(b), nil
}

func (t *tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.ReplaceAll(string(t.text), "\r", "")
}

// loginError is an ssh that has ended too early, with the ends of what it has printed.
type loginError struct {
	code           int
	output, errors string
}

// Error shows several lines, because the last one often says only that the connection is closed.
func (e *loginError) Error() string {
	const sshFailed, shown = 255, 5
	lines := slices.Concat(lastLines(e.output, shown), lastLines(e.errors, shown))
	if _, own, found := strings.Cut("\n"+e.errors, "\nmeshnode: "); found && e.code != sshFailed {
		lines = lastLines(own, shown)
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
