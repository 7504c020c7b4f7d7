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
	"meshnode/cmd/meshnode/setup"
	"meshnode/node/api"
)

// shellCommand runs the lines of its input that begin with a mark, so a password that sudo leaves unread is never run. Every login shell
// passes it on unchanged, fish and csh too.
const shellCommand = `sh -c 'echo; echo meshnode-answer; while read -r m l; do case $m in meshnode-run) eval "$l";; esac; done'`

const answerMark = "meshnode-answer"

// account is the user that ssh logs in as, and what its shell says about the machine.
type account struct {
	name, system, cpu string
	uid               int
	needsPassword     bool
}

// sendScript ignores a failed write, because the next read has ssh's reason.
func (s *server) sendScript(script string, input ...string) {
	fmt.Fprintln(s.login, strings.Join(append([]string{"meshnode-run " + strings.ReplaceAll(script, "\n", " ")}, input...), "\n"))
}

// askShell returns what a script prints, as one line.
func (s *server) askShell(script string, input ...string) (string, error) {
	s.sendScript("set -f; echo "+answerMark+" $( "+script+" )", input...)
	return s.login.AwaitLine(answerMark)
}

// logIn leaves a server with a shell of root.
func (c *Cluster) logIn(ctx context.Context, s *server) (err error) {
	s.login, err = connect.StartLogin(ctx, connect.LoginOptions{To: s.ssh, Command: shellCommand, Environ: c.o.Environ,
		Notices: c.o.Notices, Compress: true, HasAlternative: !s.isNamed && len(c.saved.Addresses) > 1})
	if err != nil {
		return err
	}
	if _, err := s.login.AwaitLine(answerMark); err != nil {
		return err
	}
	answer, err := s.askShell("uname -sm; id -u; id -un")
	if err != nil {
		return err
	}
	a := &s.account
	if _, err := fmt.Sscan(answer, &a.system, &a.cpu, &a.uid, &a.name); err != nil || a.system != "Linux" {
		return fmt.Errorf("a server needs Linux, and this one says %q", answer)
	}
	if a.uid == 0 {
		return nil
	}
	return c.becomeRoot(s)
}

// becomeRoot uses sudo's -k, so that a remembered password does not change whether sudo reads one.
func (c *Cluster) becomeRoot(s *server) error {
	answer, err := s.askShell("command -v sudo >/dev/null || echo missing; sudo -k -n sh -c 'echo root' 2>/dev/null")
	switch {
	case err != nil:
		return err
	case answer == "missing":
		return errors.New("it has no sudo; log in as root")
	case answer == "root":
		s.sendScript("exec sudo -n " + shellCommand)
	default:
		if err := c.findPassword(s); err != nil {
			return err
		}
		s.account.needsPassword = true
		s.sendScript("exec sudo -k -S -p '' "+shellCommand, c.passwords[s.account.name])
	}
	_, err = s.login.AwaitLine(answerMark)
	return err
}

// findPassword first tries the one that the same user has on the previous server.
func (c *Cluster) findPassword(s *server) (err error) {
	password, isKnown := c.passwords[s.account.name]
	var refusal error
	for attempt := 0; ; isKnown = false {
		if !isKnown {
			if password, err = c.o.AskPassword(s.account.name+"@"+s.ssh.Host, attempt); err != nil {
				return cmp.Or(refusal, err)
			}
			attempt++
		}
		// printf is part of the shell, so the password is in no command line.
		answer, err := s.askShell(`IFS= read -r p; printf '%s\n' "$p" | sudo -k -S -p '' sh -c 'echo meshnode-root' 2>&1`, password)
		if err != nil || strings.HasSuffix(answer, "meshnode-root") {
			c.passwords[s.account.name] = password
			return err
		}
		refusal = fmt.Errorf("sudo refuses %s (%s); check the password, or log in as root", s.account.name, answer)
	}
}

// findProgram returns the file of this version for a server's CPU.
func (c *Cluster) findProgram(cpu string) (string, error) {
	arch := map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[cpu]
	if arch == "" {
		return "", fmt.Errorf("there is no program for its CPU %s; build one there, and run: meshnode server setup", cpu)
	}
	self, err := filepath.EvalSymlinks(c.o.Program)
	if err != nil || local.HasNode && arch == runtime.GOARCH {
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

// startAgent sends the program unless the server has it. The copy lies in /usr/local/bin, because /tmp may forbid programs.
func (c *Cluster) startAgent(s *server) error {
	path, err := c.findProgram(s.account.cpu)
	if err != nil {
		return err
	}
	program, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	isRight := fmt.Sprintf(`sha256sum "$f" 2>/dev/null | grep -q ^%x`, sha256.Sum256(program))
	runAgent := `umask 022; "$f" ` + setup.AgentVerb + ` "$f" ` + api.Word(s.ssh.DataDir) + "; exit"
	found, err := s.askShell("for f in /usr/local/bin/meshnode /usr/bin/meshnode; do " + isRight + " && echo $f && break; done")
	switch {
	case err != nil:
		return err
	case found != "":
		s.sendScript("f=" + api.Word(found) + "; " + runAgent)
	default:
		s.say("sending meshnode")
		s.sendScript(fmt.Sprintf(`f=$(mktemp /usr/local/bin/.meshnode-XXXXXX) || exit; trap 'rm -f "$f"' EXIT; trap exit HUP PIPE TERM;
			head -c %d >"$f" && %s && chmod 755 "$f" || exit; %s`, len(program), isRight, runAgent))
		_, _ = s.login.Write(program) // as in sendScript
	}
	if err := s.login.AwaitRelay(); err != nil {
		return fmt.Errorf("%s does not start there: %w", path, err)
	}
	if s.Facts, err = callAgent(s, setup.Inspect, api.None{}); err == nil && s.Version != c.o.Version {
		return fmt.Errorf("%s is version %s, and this client is %s; install meshnode again", path, s.Version, c.o.Version)
	}
	s.clockOffset = time.Until(s.Time)
	return err
}
