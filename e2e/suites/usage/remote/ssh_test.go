package remote

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// useSSH starts sshd on each server, closes all other ports to the laptop, and adds the context prod.
func (m *laptop) useSSH(nodes []*lab.Node) {
	t, keys := m.T, m.T.TempDir()
	t.Helper()
	ssh, err := exec.LookPath("ssh")
	if _, sshdErr := os.Stat("/usr/sbin/sshd"); err != nil || sshdErr != nil {
		t.Skip("needs: apt-get install openssh-server")
	}
	if err := os.Chmod(keys, 0o700); err != nil { // sshd admits every user that can read the authorized key
		t.Fatal(err)
	}
	fixture.RunShell(t, keys, "ssh-keygen -q -t ed25519 -N '' -f id; echo printf Welcome >profile")
	fixture.WriteExecutable(t, filepath.Join(keys, "ssh"), fmt.Appendf(nil,
		"#!/bin/sh\n[ $1 = -G ] || echo >>%s/logins\nexec %s -F none -i %[1]s/id "+
			"-o UserKnownHostsFile=%[1]s/known -o StrictHostKeyChecking=accept-new -o BatchMode=yes \"$@\"\n", keys, ssh), 0o700)
	m.env = append(m.env, "KEYS="+keys, "PATH="+keys+":"+filepath.Dir(lab.PortableClient(t))+":"+os.Getenv("PATH"))
	line := "meshnode context add prod"
	for _, n := range nodes {
		n.Shell(`nft add table inet closed; nft add chain inet closed in '{ type filter hook input priority 0; }'
			nft add rule inet closed in ip saddr %s tcp dport != 22 drop`, m.host.IP)
		// The profile prints a banner, as many login scripts do.
		sshd := n.Command("sh", "-c", `mount -t tmpfs -o mode=755 none /run; mkdir /run/sshd; exec /usr/sbin/sshd -D -f /dev/null -h $0/id \
			-o AuthorizedKeysFile=$0/id.pub -o StrictModes=no -o PasswordAuthentication=no -o PidFile=none \
			-o "ForceCommand=. $0/profile; PATH=$1:/usr/bin:/bin MESHNODE_DATA_DIR=$2 exec sh -c \"\$SSH_ORIGINAL_COMMAND\""`,
			keys, filepath.Dir(lab.Binary(t)), n.Dir)
		if err := sshd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = sshd.Process.Kill(), sshd.Wait() })
		lab.Eventually(t, 20*time.Second, func() error { return m.command("ssh root@" + n.IP + " true").Run() })
		line += " ssh://root@" + n.IP
	}
	m.expect(line, 0, ", by SSH; in use")
}

// postponeSecondLogin has the next command wait for its first login, however slow the machine is. The client starts a second one when the
// first takes much longer than the last login, whose time it keeps in the context.
func (m *laptop) postponeSecondLogin() {
	m.T.Helper()
	store := connect.ContextStore{Folder: m.expect(`printf %s "$HOME/.config/meshnode"`, 0)}
	saved, err := store.LoadContext("prod")
	if err != nil {
		m.T.Fatal(err)
	}
	saved.LoginSeconds = int(time.Hour.Seconds())
	err = store.SaveContext("prod", saved)
	if err != nil {
		m.T.Fatal(err)
	}
}

func TestSSHIsEnough(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	m := newLaptop(t, l, nodes[0])
	m.expect("meshnode status", 1, "no context is in use")
	for _, command := range []string{"", "-join web-1", "run server.js", "kill", "startup", "unstartup", "serve -here"} {
		if out := m.expect("meshnode "+command, 1, "this needs a node"); strings.Count(out, "\n") != 1 {
			t.Errorf("%s: %s", command, out)
		}
	}
	m.useSSH(nodes)
	m.Write("server.js", "require('http').createServer((q, r) => r.end(require('./version'))).listen(3000); "+
		"setInterval(console.log, 100, 'tick')")
	runWorkflow := func(version string) {
		t.Helper()
		m.SetVersion(version)
		m.expect("meshnode deploy -settle 0 -total 3", 0, "context prod: ssh://root@", "shop: release")
		m.expect("meshnode status", 0, "h3", "shop")
		m.expect(`meshnode exec shop -- node -p '"version " + require("./version")'`, 0, "version "+version)
		logs := m.start("meshnode logs -f -n 0 shop")
		logs.await(`@h3 \| tick`)
		if err := cmp.Or(logs.Process.Signal(os.Interrupt), logs.Wait()); err != nil {
			t.Errorf("logs -f after Ctrl-C: %v", err)
		}
	}
	runWorkflow("1")
	m.postponeSecondLogin()
	m.expect(`rm $KEYS/logins; meshnode list && echo "logins: $(wc -l <$KEYS/logins)"`, 0, "logins: 1\n")
	m.expect("meshnode audit | grep 'exec shop node=h. program=node'", 0, "root (uid 0)")
	m.expect("meshnode exec -addr "+nodes[2].IP+" shop printenv MESHNODE_NODE", 0, "h3")
	m.expect("head -c 20000000 /dev/urandom >../big; meshnode exec shop -node h2 -- cat <../big | cmp - ../big", 0)
	m.expect("meshnode status -addr ssh://nobody@"+nodes[0].IP, 1, "Permission denied")

	nodes[0].Kill() // its sshd keeps running
	suite.AwaitMember(t, nodes[1], "h1", "failed", time.Minute)
	m.expect("meshnode exec shop printenv MESHNODE_NODE | grep -x 'h[23]'", 0)
	nodes[0].Cut()
	runWorkflow("2")
	nodes[1].Kill()
	nodes[2].Kill()
	m.expect("meshnode status", 1, "the context prod cannot be reached: ssh://root@"+nodes[0].IP+": connect to host", "no node is running")
}

func TestFailedLoginShowsTheReason(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	nodes := l.Cluster()
	m := newLaptop(t, l, nodes[0])
	m.useSSH(nodes)
	m.expect(`cd $KEYS; sed -i "s|-F none -i [^ ]*|-F $KEYS/config|" ssh
		for i in 1 2 3 4 5 6 7; do ssh-keygen -qt ed25519 -N '' -f $i; done`, 0)
	for config, reason := range map[string]string{
		`printf 'IdentityFile %s\n' $KEYS/[1-7]`:                                                     "Too many authentication failures",
		`echo "ProxyCommand ssh -o ProxyCommand=none -W %h:%p stranger@%h"`:                          "Permission denied",
		`echo "IdentityFile $KEYS/id"; echo 'echo Use the account ubuntu.; exit 142' >$KEYS/profile`: "Use the account ubuntu",
	} {
		m.expect("{ "+config+"; } >$KEYS/config; meshnode status", 1, reason)
	}
}
