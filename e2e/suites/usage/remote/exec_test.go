package remote

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

func TestExec(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	allowTraversal(t, nodes)
	m := newLaptop(t, l, nodes[0])
	m.useCertificate("admin", nodes[0])
	m.useCertificate("viewer", nodes[0])
	m.Write("node_modules/.bin/seed", "#!/bin/sh\necho seeded")
	secret := rand.Text()
	m.expect("chmod +x node_modules/.bin/seed; TOKEN="+secret+" meshnode deploy -settle 0 -i 1 -on-node h2 -user nobody -shared uploads "+
		"-env my-name=x -secret-env TOKEN", 0)

	m.expect(`meshnode exec shop -- sh -c 'id -un; echo $MESHNODE_NODE $TOKEN "[$MESHNODE_KEY]"; echo err >/dev/stderr; exit 42'`,
		42, "nobody\n", "h2 "+secret+" []\n", "err\n")
	m.expect("meshnode exec shop printenv my-name", 0, "x\n")
	m.expect("meshnode exec shop seed", 0, "seeded")
	m.expect("meshnode exec shop nowhere", 127, "nowhere: there is no such program on h2")
	m.expect("meshnode exec shop -node h1", 2, "choose one of h2")
	m.expect("meshnode exec -context viewer shop true", 2, "has the role viewer")
	m.expect("echo 'echo $((6*7))' | meshnode exec shop", 0, "42")
	m.expect("yes | meshnode exec shop -- head -n 1", 0, "y\n")
	m.expect("meshnode exec shop -- seq 300000 | (sleep 2; tail -n 1)", 0, "300000")

	args := []string{"a b", `"it's"`, "$HOME `id` \\", "grüß 日本", "", "--", "-json", "two\nlines", "\xff"}
	out, err := m.command(`meshnode exec shop -- printf '%s\0' "$@"`, args...).Output()
	if string(out) != strings.Join(args, "\x00")+"\x00" {
		t.Errorf("the arguments came back as %q, %v", out, err)
	}
	m.expect("meshnode exec shop -- PASSWORD=grüß psql", 127)
	if audit := m.expect("meshnode audit", 0, "exec shop node=h2 program=printf", "forbidden"); strings.Contains(audit, "grüß") {
		t.Errorf("the audit log has arguments:\n%s", audit)
	}

	console := m.start("meshnode exec shop -- sh")
	fmt.Fprintln(console.in, "setsid sleep 1000 & echo child $!.")
	child := console.await(`child (\d+)\.`)
	if list, err := exec.Command("ps", "-eww", "-o", "args").Output(); err != nil || bytes.Contains(list, []byte(secret)) {
		t.Errorf("the list of processes has the secret, or: %v", err)
	}
	for _, version := range []string{"2", "3", "4"} { // release 3 would reuse release 1's folder if the shell did not hold it
		m.SetVersion(version)
		m.expect("meshnode deploy -settle 0", 0)
	}
	fmt.Fprintln(console.in, "echo late >uploads/late; cat version.js node_modules/lib/index.js")
	console.await(`module.exports = '1'exports.version = '1'`)
	m.expect("meshnode exec shop -- cat uploads/late version.js", 0, "late\nmodule.exports = '4'")
	m.N.Must("operator", "revoke", "admin")
	console.await("was revoked")
	awaitGone(t, child)
}

func TestExecWithATerminal(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	m := newLaptop(t, l, l.Cluster()[0])
	m.useCertificate("admin", m.N)
	m.expect("meshnode deploy -settle 0 -i 1", 0)
	console := m.start(`script -qec 'stty cols 91 rows 17; tty; meshnode exec shop -- sh
		echo "code $? $(stty -a | grep -o .icanon)."' /dev/null`)
	terminal := console.await(`/dev/pts/\d+`)
	console.await(`\$ $`)
	fmt.Fprint(console.in, "stty size\r")
	console.await(`17 91`)
	fmt.Fprint(console.in, "sh -c 'echo ready$?; exec sleep 1000'\r")
	console.await(`ready0`)
	fmt.Fprint(console.in, "\x03")
	console.await(`\^C\s+\$ $`)
	fixture.RunShell(t, "/", "stty -F "+terminal+" cols 120")
	lab.Eventually(t, 20*time.Second, func() error {
		fmt.Fprint(console.in, "stty size\r")
		console.mu.Lock()
		defer console.mu.Unlock()
		return suite.AtLeast(strings.Count(console.out.String(), "17 120"), 1)
	})
	fmt.Fprint(console.in, "exit 3\r")
	console.await(`code 3  icanon\.`)

	lost := m.start(`meshnode exec shop -- sh -c 'echo pid $$.; trap "" TERM; cat; touch ended'`)
	pid := lost.await(`pid (\d+)\.`)
	if err := lost.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	awaitGone(t, pid)
	m.expect("meshnode exec shop -- test -e ended", 1) // a lost connection must not look like EOF
}

// An exec command that ignores SIGTERM takes seconds to end during an upgrade. The node must keep responding meanwhile.
func TestUpgradeEndsCommandsFirst(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	m := newLaptop(t, l, l.Cluster()[0])
	m.useCertificate("admin", m.N)
	m.expect("meshnode deploy -settle 0 -i 1", 0)
	command := m.start(`meshnode exec shop -- sh -c 'trap "echo told" TERM; echo ready; while :; do sleep 1 & wait; done'`)
	command.await("ready")
	var upgrade sync.WaitGroup
	defer upgrade.Wait()
	upgrade.Go(func() { m.N.Run("upgrade", lab.Binary(t)) })
	command.await("told")
	status := m.N.Run("status")
	command.mu.Lock()
	if status.Code != 0 && !strings.Contains(command.out.String(), "upgraded") {
		t.Errorf("the node has stopped answering before the command has ended: %+v", status)
	}
	command.mu.Unlock()
	command.await("the node has stopped, or was upgraded")
}

func TestExecInStepsAndJobs(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	m := newLaptop(t, l, l.Cluster()[0])
	m.useCertificate("admin", m.N)
	m.Write("nothing.js", "")
	m.Write("meshnode.yaml", `apps:
  - { name: migrate, script: nothing.js, total: 1, autorestart: false }
  - { name: shop, script: server.js, instances: 1, shared_paths: [uploads] }
  - { name: report, script: nothing.js, total: 1, autorestart: false, cron: "0 3 1 1 *" }`)
	for _, version := range []string{"1", "2"} {
		m.SetVersion(version)
		m.expect("meshnode deploy -settle 0", 0)
	}
	m.expect("meshnode exec report cat version.js", 0, "'2'")
	m.expect("meshnode rollback shop", 0)
	for _, app := range []string{"shop", "migrate", "report"} {
		m.expect("meshnode exec "+app+" cat version.js", 0, "'1'")
	}
	m.expect("meshnode exec shop ls -la", 1, "with flags after --")
	m.expect("meshnode exec shop -- 'ls -la'", 127, "sh -c")
}
