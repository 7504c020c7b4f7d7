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

	"meshnode/node/api"
)

// SSHPrefix begins the address of a server that is reached by SSH.
const SSHPrefix = "ssh://"

// IsSSH reports whether an address is one for SSH.
func IsSSH(addr string) bool { return strings.HasPrefix(addr, SSHPrefix) }

// SSHAddress is ssh://[user@]host[:port][/data-folder]. What it leaves out, ssh takes from the user's configuration.
type SSHAddress struct{ User, Host, Port, DataDir string }

// A word that began with a dash would be an option of ssh, and ssh puts user and host into commands of its configuration.
var sshWord = regexp.MustCompile(`^[\w:][\w.:%@+-]*$`)

// ParseSSHAddress reads an address. Its error is a sentence for the operator.
func ParseSSHAddress(addr string) (SSHAddress, error) {
	u, err := url.Parse(addr)
	if err == nil {
		if _, given := u.User.Password(); given {
			return SSHAddress{}, errors.New("an ssh:// address takes no password; ssh asks for it, or use a key")
		}
		a := SSHAddress{User: u.User.Username(), Host: u.Hostname(), Port: u.Port(), DataDir: strings.TrimSuffix(u.Path, "/")}
		if IsSSH(addr) && sshWord.MatchString(a.Host) && (a.User == "" || sshWord.MatchString(a.User)) && u.RawQuery+u.Fragment == "" {
			return a, nil
		}
	}
	return SSHAddress{}, fmt.Errorf("%q is no address for SSH; give one like ssh://root@web-1 or ssh://deploy@web-1:2222", addr)
}

// arguments are those of an ssh that runs a command on the server.
func (a SSHAddress) arguments(command string) []string {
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
		return "meshnode " + RelayVerb + " -data-dir " + api.Word(a.DataDir)
	}
	return "meshnode " + RelayVerb
}

// ReadConfig returns what the user's configuration says about the server, by keywords in lower case (ssh -G).
func (a SSHAddress) ReadConfig(ctx context.Context, environ []string) map[string]string {
	cmd := exec.CommandContext(ctx, "ssh", append([]string{"-G"}, a.arguments("true")...)...)
	cmd.Env = environ
	out, _ := cmd.Output() // the login reports a broken configuration
	config := map[string]string{}
	for line := range strings.Lines(string(out)) {
		keyword, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		config[keyword] = value
	}
	return config
}

// chooseTimeouts returns options that notice a dead server, where the user's configuration has none.
func chooseTimeouts(config map[string]string, connect time.Duration) (options []string) {
	isSet := func(keyword string) bool { return !slices.Contains([]string{"", "none", "0"}, config[keyword]) }
	// The limit includes the time in which a proxy starts, or asks for a second factor.
	if !isSet("connecttimeout") && !isSet("proxyjump") && !isSet("proxycommand") {
		options = append(options, "-o", fmt.Sprintf("ConnectTimeout=%.0f", connect.Seconds()))
	}
	if !isSet("serveraliveinterval") {
		options = append(options, "-o", "ServerAliveInterval=5")
	}
	return options
}
