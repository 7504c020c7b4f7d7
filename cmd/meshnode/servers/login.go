package servers

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/local"
	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/node/portable/api"
)

// shellCommand is a remote loop that runs only input lines starting with "meshnode-run", so a password that sudo leaves unread is never
// executed. Its quoting works in every login shell, including fish and csh.
const shellCommand = `sh -c 'echo; echo meshnode-answer; while read -r m l; do case $m in meshnode-run) eval "$l";; esac; done'`

const responseMarker = "meshnode-answer"

type account struct {
	name, osName, arch string // the SSH user's name, and the output of uname -sm
	uid                int
	needsPassword      bool // for sudo
}

// sendScript sends a script and its input to the remote shell. Write errors are ignored: the next read returns ssh's own error.
func (s *server) sendScript(script string, input ...string) {
	fmt.Fprintln(s.login, strings.Join(append([]string{"meshnode-run " + strings.ReplaceAll(script, "\n", " ")}, input...), "\n"))
}

func (s *server) runScript(script string, input ...string) (string, error) {
	s.sendScript("set -f; echo "+responseMarker+" $( "+script+" )", input...)
	return s.login.AwaitLine(responseMarker)
}

func (c *Cluster) openRootShell(ctx context.Context, s *server) (err error) {
	s.login, err = connect.StartLogin(ctx, connect.LoginOptions{To: s.ssh, Command: shellCommand, Environ: c.opts.Environ,
		Notices: c.opts.Notices, Compress: true, HasAlternative: !s.inArgs && len(c.savedContext.Addresses) > 1})
	if err != nil {
		return err
	}
	if _, err := s.login.AwaitLine(responseMarker); err != nil {
		return err
	}
	output, err := s.runScript("uname -sm; id -u; id -un")
	if err != nil {
		return err
	}
	a := &s.account
	if _, err := fmt.Sscan(output, &a.osName, &a.arch, &a.uid, &a.name); err != nil || a.osName != "Linux" {
		return fmt.Errorf("a server needs Linux, and this one says %q", output)
	}
	if a.uid == 0 {
		return nil
	}
	return c.becomeRoot(s)
}

// becomeRoot restarts the remote shell under sudo. With -k, cached credentials do not affect whether sudo reads a password.
func (c *Cluster) becomeRoot(s *server) error {
	output, err := s.runScript("command -v sudo >/dev/null || echo missing; sudo -k -n sh -c 'echo root' 2>/dev/null")
	switch {
	case err != nil:
		return err
	case output == "missing":
		return errors.New("it has no sudo; log in as root")
	case output == "root":
		s.sendScript("exec sudo -n " + shellCommand)
	default:
		if err := c.findPassword(s); err != nil {
			return err
		}
		s.account.needsPassword = true
		s.sendScript("exec sudo -k -S -p '' "+shellCommand, c.passwords[s.account.name])
	}
	_, err = s.login.AwaitLine(responseMarker)
	return err
}

// findPassword obtains a working sudo password. Before prompting, it tries the same user's password from the previous server.
func (c *Cluster) findPassword(s *server) (err error) {
	password, isKnown := c.passwords[s.account.name]
	var sudoErr error
	for attempt := 0; ; isKnown = false {
		if !isKnown {
			if password, err = c.opts.AskPassword(s.account.name+"@"+s.ssh.Host, attempt); err != nil {
				return cmp.Or(sudoErr, err)
			}
			attempt++
		}
		// printf is a shell builtin, so the password does not appear in any command line.
		output, err := s.runScript(`IFS= read -r p; printf '%s\n' "$p" | sudo -k -S -p '' sh -c 'echo meshnode-root' 2>&1`, password)
		if err != nil || strings.HasSuffix(output, "meshnode-root") {
			c.passwords[s.account.name] = password
			return err
		}
		sudoErr = fmt.Errorf("sudo refuses %s (%s); check the password, or log in as root", s.account.name, output)
	}
}

// findBinaryForCPU returns this executable if it can run a node on cpu, or else a Linux binary installed next to it.
func (c *Cluster) findBinaryForCPU(cpu string) (string, error) {
	arch := map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[cpu]
	if arch == "" {
		return "", fmt.Errorf("there is no program for its CPU %s; build one there, and run: meshnode server setup", cpu)
	}
	self, err := filepath.EvalSymlinks(c.opts.Executable)
	if err != nil || (local.HasNode && arch == runtime.GOARCH) {
		return self, err
	}
	for _, dir := range []string{".", "../lib/meshnode"} {
		path := filepath.Join(filepath.Dir(self), dir, "meshnode-linux-"+arch)
		if _, err := os.Stat(path); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("this installation lacks meshnode-linux-%s; install meshnode again, by make install or a package", arch)
}

// startAgent runs meshnode's setup agent on the server, uploading it if needed. It uses /usr/local/bin because /tmp may be noexec.
func (c *Cluster) startAgent(s *server) error {
	path, err := c.findBinaryForCPU(s.account.arch)
	if err != nil {
		return err
	}
	program, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	verifySum := fmt.Sprintf(`sha256sum "$f" 2>/dev/null | grep -q ^%x`, sha256.Sum256(program))
	runAgent := `umask 022; "$f" ` + setup.AgentCommand + ` "$f" ` + api.ShellQuote(s.ssh.DataDir) + "; exit"
	found, err := s.runScript("for f in /usr/local/bin/meshnode /usr/bin/meshnode; do " + verifySum + " && echo $f && break; done")
	switch {
	case err != nil:
		return err
	case found != "":
		s.sendScript("f=" + api.ShellQuote(found) + "; " + runAgent)
	default:
		s.report("sending meshnode")
		s.sendScript(fmt.Sprintf(`f=$(mktemp /usr/local/bin/.meshnode-XXXXXX) || exit; trap 'rm -f "$f"' EXIT; trap exit HUP PIPE TERM;
			head -c %d >"$f" && %s && chmod 755 "$f" || exit; %s`, len(program), verifySum, runAgent))
		_, _ = s.login.Write(program) // the next read reports a failure
	}
	if err := s.login.AwaitRelay(); err != nil {
		return fmt.Errorf("%s does not start there: %w", path, err)
	}
	if s.Facts, err = callAgent(s, setup.Inspect, api.None{}); err == nil && s.Version != c.opts.Version {
		return fmt.Errorf("%s is version %s, and this client is %s; install meshnode again", path, s.Version, c.opts.Version)
	}
	s.clockOffset = time.Until(s.Time)
	return err
}
