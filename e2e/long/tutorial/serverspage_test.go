package tutorial

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
)

// machine is what a test needs to destroy a server, and to boot an empty one in its place.
type machine struct {
	host    *lab.Host
	systemd string
}

// bootSpare boots an empty server on a new host, and installs the program without setting it up.
func (w *world) bootSpare(name string) machine { return w.bootEmpty(w.AddHost(name), name) }

func (w *world) bootEmpty(host *lab.Host, name string) machine {
	w.BootDisk(host, name, len(w.Systemd))
	w.Await("scp ~/.local/bin/meshnode root@" + name + ":/usr/local/bin/meshnode")
	return machine{host, w.Systemd[len(w.Systemd)-1]}
}

// startForeground runs a command of the manual that does not return. A unit stands in for the reader's terminal.
func (w *world) startForeground(server, command string) {
	command = strings.NewReplacer("mk1-...", "$(cat ~/.config/meshnode/prod.key)", "mt1-...", "$token").Replace(command)
	w.Show(`ssh root@` + server + ` "systemd-run --collect -u foreground -p KillMode=mixed -E HOME=/root env ` + command + `"`)
}

func (w *world) awaitServing(server string) {
	w.AwaitFor(2*time.Minute, "meshnode list | grep 'shop .*"+server+" .*ready'")
}

// serversReader follows the page about servers. The cluster is web-1 to web-3, and the page adds web-4 and web-5.
type serversReader struct {
	*world
	machines map[string]machine
	joins    int
}

func TestServersPage(t *testing.T) {
	r := &serversReader{world: newWorld(t, machines.DiskWithNode), machines: make(map[string]machine)}
	r.UseProgram(lab.Binary(t))
	for i := 1; i <= servers; i++ {
		r.machines[fmt.Sprint("web-", i)] = machine{r.Lab.Host(i), r.Systemd[i-1]}
	}
	for _, name := range []string{"web-4", "web-5"} {
		r.machines[name] = r.bootSpare(name)
	}
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := r.Run("meshnode status; ssh root@web-5 journalctl -n 50 -u foreground -u meshnode")
			t.Log(out)
		}
	})
	r.followPage("servers.md", readerSteps{
		"meshnode unstartup": r.within("ssh root@web-5 'meshnode startup && %s && rm -rf /var/lib/meshnode'", "is stopped and removed"),
		addAll: r.within(`%s && mkdir ~/shop && cd ~/shop &&
			echo "require('http').createServer((q, r) => r.end(process.env.MESHNODE_NODE)).listen(3000)" >server.js &&
			meshnode deploy -i 1 -path /`),
		"meshnode server add root@web-4": r.within("%s && meshnode list", "shop .*web-4 .*ready"),

		"MESHNODE_KEY=mk1-... meshnode -join": r.joinAndLeave,
		"meshnode token create":               r.within("token=$(%s | grep -om 1 'mt1-[A-Za-z0-9_-]*')"),
		"MESHNODE_TOKEN=":                     r.joinAndLeave,
		"meshnode -join 10.0.0.1":             r.startJoining,
		"meshnode admit":                      r.admit,
		"meshnode keygen":                     r.within("%s", "^mk1-"),
		"MESHNODE_KEY=mk1-... meshnode server setup": func(command string) {
			r.Show(`ssh root@web-5 "` + strings.Replace(command, "mk1-...", "$(cat ~/.config/meshnode/prod.key)", 1) + `"`)
			r.awaitServing("web-5")
		},

		"meshnode server upgrade": r.within("cp ~/meshnode-linux ~/next && echo >>~/next && mv ~/next ~/.local/bin/meshnode && "+
			"%s root@web-5", "web-5: upgrading"),
		"meshnode drain web-2": r.within("%s && curl -f web-2 && ! meshnode list | grep 'web-2 .*ready'"),
		"meshnode drain -undo": func(command string) {
			r.Show(command)
			r.awaitServing("web-2")
		},
		"meshnode server remove web-3": r.within("%s -yes && ! meshnode members | grep 'web-3 .*alive'"),
		"meshnode leave":               r.leaveWithoutSSH,
		"meshnode server remove web-1": r.removeFailedServer,
		"meshnode force-leave":         r.forceLeave,
		"meshnode recover":             r.loseMajority,
		"meshnode recover -lost":       r.within("ssh root@web-2 %s -yes && curl -f web-2"),
		"meshnode -join web-2":         r.joinAfterRecovery,
	})
}

// startJoining makes web-5 a new server each time, with its own name and an empty data folder.
func (r *serversReader) startJoining(command string) {
	r.joins++
	r.Must(fmt.Sprintf("ssh root@web-5 hostname joiner-%d", r.joins))
	r.startForeground("web-5", command)
}

func (r *serversReader) joinAndLeave(command string) {
	r.startJoining(command)
	r.leaveOnceServing()
}

func (r *serversReader) admit(command string) {
	r.Await("code=$(ssh root@web-5 journalctl -u foreground | grep -oE '[A-Z0-9]{4}-[A-Z0-9]{4}-[A-Z0-9]{4}' | tail -n 1 | grep .)")
	r.Await(strings.Replace(command, "ABCD-EFGH-JKLM", "$code", 1))
	r.leaveOnceServing()
}

func (r *serversReader) leaveOnceServing() {
	r.awaitServing(fmt.Sprint("joiner-", r.joins))
	r.Must("ssh root@web-5 'meshnode leave && hostname web-5'")
	r.Await("! ssh root@web-5 systemctl is-active foreground")
	r.Must("ssh root@web-5 rm -rf /var/lib/meshnode")
}

func (r *serversReader) leaveWithoutSSH(command string) {
	r.Show("ssh root@web-4 'systemctl disable meshnode && " + command + " && systemctl stop meshnode'")
	r.Await("! meshnode members | grep 'web-4 .*alive'")
	r.destroy("web-4")
	r.replace("web-4")
}

func (r *serversReader) destroy(name string) {
	r.Must("kill -9 " + r.machines[name].systemd)
	r.Await("! kill -0 " + r.machines[name].systemd)
}

func (r *serversReader) replace(name string) {
	r.machines[name] = r.bootEmpty(r.machines[name].host, name)
}

// awaitFailure asks web-2, which lives through the whole page.
func (r *serversReader) awaitFailure(name string) {
	r.Await("ssh root@web-2 meshnode members | grep '" + name + " .*failed'")
}

func (r *serversReader) awaitVoters(count int) {
	r.AwaitFor(2*time.Minute, fmt.Sprintf("[ $(ssh root@web-2 meshnode members | grep -cE 'alive +(leader|voter)') = %d ]", count))
}

func (r *serversReader) removeFailedServer(command string) {
	r.awaitVoters(3)
	r.destroy("web-1")
	r.awaitFailure("web-1")
	r.Await("meshnode status | grep 'quorum yes'")
	r.Show(command + " -yes")
}

// forceLeave also brings the cluster back to web-1, web-2 and web-3, which the last section names.
func (r *serversReader) forceLeave(command string) {
	r.awaitVoters(3)
	r.destroy("web-5")
	r.awaitFailure("web-5")
	r.Await("meshnode status | grep 'quorum yes'")
	r.Show("ssh root@web-2 " + strings.Replace(command, "<server>", "web-5", 1))
	r.destroy("web-3")
	r.replace("web-1")
	r.replace("web-3")
	r.Show("meshnode server add root@web-1 root@web-3 && meshnode server remove -yes web-4")
}

func (r *serversReader) loseMajority(command string) {
	r.awaitVoters(3)
	r.destroy("web-1")
	r.destroy("web-3")
	r.awaitFailure("web-1")
	r.awaitFailure("web-3")
	r.Await("ssh root@web-2 " + command + " 2>&1 | grep -e '-lost web-1,web-3'")
}

func (r *serversReader) joinAfterRecovery(command string) {
	r.replace("web-5")
	r.Must("ssh root@web-5 'echo 10.0.0.2 web-2 >>/etc/hosts'")
	r.startForeground("web-5", "MESHNODE_KEY=mk1-... "+command)
	r.awaitServing("web-5")
	r.Show("meshnode change shop -env AFTER=recovery")
}
