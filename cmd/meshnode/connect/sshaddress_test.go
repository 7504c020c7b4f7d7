package connect

import (
	"strings"
	"testing"
)

func TestSSHAddresses(t *testing.T) {
	for addr, want := range map[string]string{
		"ssh://web-1":                         "-- web-1 meshnode ssh-relay",
		"ssh://root@web-1/":                   "-l root -- web-1 meshnode ssh-relay",
		"ssh://ann@corp@[2001:db8::1]:2222":   "-l ann@corp -p 2222 -- 2001:db8::1 meshnode ssh-relay",
		"ssh://web_1/srv/my%20data;$(reboot)": "-- web_1 meshnode ssh-relay -data-dir '/srv/my data;$(reboot)'",
		"ssh://-oProxyCommand=x":              "",
		"ssh://-x@web-1":                      "",
		"ssh://root:secret@web-1":             "",
		"ssh://root@":                         "",
		"ssh://web-1:port":                    "",
		"ssh://a;b":                           "",
	} {
		a, err := ParseSSHAddress(addr)
		if want == "" && (err == nil || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%s: %+v, %v", addr, a, err)
		}
		if got := strings.Join(a.buildArgs(a.relayCommand()), " "); want != "" && !strings.HasSuffix(got, "RemoteCommand=none "+want) {
			t.Errorf("%s: %s, %v", addr, got, err)
		}
	}
}

func TestFailedLoginIsExplained(t *testing.T) {
	for _, tt := range []struct {
		code         int
		stderr, want string
	}{
		{127, "sh: meshnode: not found\n", "meshnode is not in the PATH"}, {3, "", "ssh has ended with exit code 3"},
		{2, `meshnode: there is no verb "ssh-relay"`, "it runs a version of meshnode that is too old"},
		{1, "hello\nmeshnode: a\nb\n", "a; b"},
		{255, strings.Repeat("banner\n", 1000) + "meshnode: a\r\nssh: refused.\r\n", "banner; meshnode: a; refused"},
	} {
		if got := explainMissingRelay(&loginError{code: tt.code, stderr: tt.stderr}).Error(); !strings.HasPrefix(got, tt.want) {
			t.Errorf("exit code %d: got %q, want %q", tt.code, got, tt.want)
		}
	}
}

func TestUsersTimeoutsCount(t *testing.T) {
	for line, want := range map[string]string{"connecttimeout none": "-o ConnectTimeout=5 -o ServerAliveInterval=5",
		"connecttimeout 60": "-o ServerAliveInterval=5", "proxyjump gate": "-o ServerAliveInterval=5",
		"serveraliveinterval 60": "-o ConnectTimeout=5"} {
		keyword, value, _ := strings.Cut(line, " ")
		if got := strings.Join(defaultTimeoutOptions(map[string]string{keyword: value}, perServerTimeout), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
