package machines

import (
	"bufio"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// startShell opens the reader's terminal. The laptop has no internet access, so npm and Go use their caches.
func (w *World) startShell(laptop *lab.Host) {
	for i := 1; i <= Servers; i++ {
		laptop.AddHostsEntry(w.Lab.Host(i).IP, fmt.Sprint("web-", i))
	}
	home := fixture.Mkdir(w.T, filepath.Join(w.Dir, "home"))
	fixture.WriteFile(w.T, w.Dir+"/ssh_config",
		fmt.Sprintf("IdentityFile %s/id\nUserKnownHostsFile %[1]s/known\nStrictHostKeyChecking no\nLogLevel error\n", w.Dir))
	caches, err := exec.Command("go", "env", "GOCACHE", "GOMODCACHE").Output()
	goCache, modules, _ := strings.Cut(strings.TrimSpace(string(caches)), "\n")
	c := laptop.Command("bash")
	c.Dir, c.Env = home, []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "GOCACHE=" + goCache, "GOMODCACHE=" + modules,
		`MESHNODE_SUDO_PASSWORD=a $b;\c "d"`,
		"npm_config_cache=" + w.Dir + "/npm", "npm_config_offline=true", "CURL_CA_BUNDLE=" + w.Dir + "/roots.pem"}
	in, inErr := c.StdinPipe()
	out, outErr := c.StdoutPipe()
	if err := cmp.Or(err, inErr, outErr, os.Symlink(w.repoRoot, home+"/meshnode"), c.Start()); err != nil {
		w.T.Fatal(err)
	}
	w.T.Cleanup(func() { _, _ = c.Process.Kill(), c.Wait() })
	w.shellIn, w.shellOut = in, bufio.NewReader(out)
	// Imitate a terminal: curl shows no progress, status omits columns that do not fit, and the sudo password is typed at a prompt.
	w.Await(`mount --bind ../ssh_config /etc/ssh/ssh_config; curl() { command curl --no-progress-meter "$@"; }
		meshnode() {
			if [ "$*" = status ]; then NO_COLOR=1 script -qec 'stty cols 80 -onlcr; meshnode status' /dev/null
			elif [[ "$*" = "server add root@web-1 root@web-2 admin@"* ]]; then
				{ timeout 60 sh -c 'until grep -qs "password of" ~/screen; do sleep 0.1; done'; echo "$MESHNODE_SUDO_PASSWORD"; } |
					MESHNODE_SUDO_PASSWORD= script -fqec "stty -onlcr; meshnode $*" ~/screen
			else command meshnode "$@"; fi
		}
		[ ! -d /var/lib/meshnode ] || mount -t tmpfs none /var/lib/meshnode`)
}

// Run executes a command in the shell and returns its output, translating between the tutorial's IP addresses and the lab's.
func (w *World) Run(command string) (string, error) {
	const end = "the command has ended with "
	network := strings.TrimSuffix(w.Lab.Host(1).IP, "1")
	fmt.Fprintf(w.shellIn, "{ %s\n} </dev/null 2>&1; echo %s$?\n", strings.ReplaceAll(command, "10.0.0.", network), end)
	var printed string
	for {
		line, err := w.shellOut.ReadString('\n')
		if err != nil {
			w.T.Fatalf("%s: the shell has ended: %v\n%s", command, err, printed)
		}
		line, code, ended := strings.Cut(line, end)
		if printed += strings.NewReplacer(network, "10.0.0.", w.Dir+"/home", "/home/you").Replace(line); !ended {
			continue
		} else if code != "0\n" {
			return printed, fmt.Errorf("%s: exit code %s%s", command, code, printed)
		}
		return printed, nil
	}
}

// Must runs a command that has to succeed.
func (w *World) Must(command string) string {
	w.T.Helper()
	out, err := w.Run(command)
	if err != nil {
		w.T.Fatal(err)
	}
	return out
}

// Show logs the output, which must match each pattern.
func (w *World) Show(command string, patterns ...string) string {
	w.T.Helper()
	out := w.Must(command)
	w.T.Logf("$ %s\n%s", command, out)
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(out) {
			w.T.Errorf("the output lacks %q", pattern)
		}
	}
	return out
}

// ExpectRefusal runs a command that has to fail with these texts.
func (w *World) ExpectRefusal(command string, wanted ...string) string {
	w.T.Helper()
	out, err := w.Run(command)
	w.T.Logf("%s\n%s", command, out)
	if err == nil || slices.ContainsFunc(wanted, func(text string) bool { return !strings.Contains(out, text) }) {
		w.T.Fatalf("want a refusal with %q", wanted)
	}
	return out
}

// Await repeats a command until it succeeds, for up to a minute.
func (w *World) Await(command string) {
	w.T.Helper()
	w.AwaitFor(time.Minute, command)
}

// AwaitFor repeats a command until it succeeds.
func (w *World) AwaitFor(timeout time.Duration, command string) {
	w.T.Helper()
	lab.Eventually(w.T, timeout, func() error {
		_, err := w.Run(command)
		return err
	})
}

// UseProgram replaces the tutorial's first step by installing a prebuilt binary.
func (w *World) UseProgram(path string) {
	w.Must("install -D " + path + " ~/.local/bin/meshnode && cp " + path + " ~/meshnode-linux && PATH=~/.local/bin:$PATH")
}

// ScriptOn returns the command that runs a script as a server's root.
func (w *World) ScriptOn(server, script string) string {
	script = "export DEBIAN_FRONTEND=noninteractive; {\n" + script + "\n} </dev/null"
	return "ssh root@" + server + " bash -ex <" + fixture.WriteFile(w.T, filepath.Join(w.Dir, "script"), script)
}

// RunOn runs a script on the server with that number.
func (w *World) RunOn(server int, script string) {
	w.Must(w.ScriptOn(fmt.Sprint("web-", server), script))
}

// OnEachServer runs a script on all three servers at once.
func (w *World) OnEachServer(script string) {
	w.T.Helper()
	path := fixture.WriteFile(w.T, filepath.Join(w.Dir, "script"), script)
	w.Must("printf 'web-%s\\n' 1 2 3 | xargs -P 3 -I {} sh -c 'ssh root@{} bash -e <" + path + "'")
}

// LogJournals logs what is needed to understand a failure.
func (w *World) LogJournals() {
	out, _ := w.Run(`command meshnode status; for i in 1 2 3 4; do
		timeout 10 ssh root@web-$i journalctl -n 600 -u 'meshnode\*' | cut -c 8-250; done`)
	w.T.Log(out)
}

// EnterShop moves the shell to a new project with this server.js and the package pg. It defines the command sql, for the shop's database.
func (w *World) EnterShop(app string) {
	w.Must(`mkdir ~/shop && cd ~/shop && npm init -y && npm install pg && npm pkg set main=server.js &&
		sql() { meshnode db shell -- -Atq -v ON_ERROR_STOP=1 -c "$1" 2>~/sql.log || ! cat ~/sql.log; }`)
	fixture.WriteFile(w.T, w.Dir+"/home/shop/server.js", app)
}
