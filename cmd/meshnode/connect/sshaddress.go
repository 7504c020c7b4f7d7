package connect

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
)

// SSHPrefix is the URL scheme of SSH addresses.
const SSHPrefix = "ssh://"

// IsSSH reports whether addr is an ssh:// address.
func IsSSH(addr string) bool { return strings.HasPrefix(addr, SSHPrefix) }

// SSHAddress is a parsed ssh://[user@]host[:port][/data-folder]. Omitted parts default to the user's ssh configuration.
type SSHAddress struct{ User, Host, Port, DataDir string }

// sshNameRE restricts user and host: ssh reads a leading dash as an option, and substitutes both into configured shell commands.
var sshNameRE = regexp.MustCompile(`^[\w:][\w.:%@+-]*$`)

// ParseSSHAddress parses and validates addr. The error is worded for the operator.
func ParseSSHAddress(addr string) (SSHAddress, error) {
	u, err := url.Parse(addr)
	if err == nil {
		if _, hasPassword := u.User.Password(); hasPassword {
			return SSHAddress{}, errors.New("an ssh:// address takes no password; ssh asks for it, or use a key")
		}
		a := SSHAddress{User: u.User.Username(), Host: u.Hostname(), Port: u.Port(), DataDir: strings.TrimSuffix(u.Path, "/")}
		if IsSSH(addr) &&
			sshNameRE.MatchString(a.Host) &&
			(a.User == "" || sshNameRE.MatchString(a.User)) &&
			u.RawQuery+u.Fragment == "" {
			return a, nil
		}
	}
	return SSHAddress{}, fmt.Errorf("%q is not a valid SSH address; give one like ssh://root@web-1 or ssh://deploy@web-1:2222", addr)
}

func (a SSHAddress) buildArgs(command string) []string {
	args := []string{"-T", "-o", "ClearAllForwardings=yes", "-o", "RemoteCommand=none"}
	if a.User != "" {
		args = append(args, "-l", a.User)
	}
	if a.Port != "" {
		args = append(args, "-p", a.Port)
	}
	return append(args, "--", a.Host, command)
}

func (a SSHAddress) relayCommand() string {
	if a.DataDir != "" {
		return "meshnode " + RelayCommand + " -data-dir " + api.ShellQuote(a.DataDir)
	}
	return "meshnode " + RelayCommand
}

// ReadConfig returns the user's effective ssh configuration for the server (ssh -G), keyed by lower-case keyword.
func (a SSHAddress) ReadConfig(ctx context.Context, environ []string) map[string]string {
	cmd := exec.CommandContext(ctx, "ssh", append([]string{"-G"}, a.buildArgs("true")...)...)
	cmd.Env = environ
	out, _ := cmd.Output() // the login reports a broken configuration
	config := map[string]string{}
	for line := range strings.Lines(string(out)) {
		keyword, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		config[keyword] = value
	}
	return config
}

func defaultTimeoutOptions(config map[string]string, timeout time.Duration) (options []string) {
	isSet := func(keyword string) bool { return !slices.Contains([]string{"", "none", "0"}, config[keyword]) }
	// ConnectTimeout would also count the time that a proxy takes to start or to prompt for a second factor.
	if !isSet("connecttimeout") && !isSet("proxyjump") && !isSet("proxycommand") {
		options = append(options, "-o", fmt.Sprintf("ConnectTimeout=%.0f", timeout.Seconds()))
	}
	if !isSet("serveraliveinterval") {
		options = append(options, "-o", "ServerAliveInterval=5")
	}
	return options
}
