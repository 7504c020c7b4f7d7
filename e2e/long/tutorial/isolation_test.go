package tutorial

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/intruder"
)

// preIsolationRelease is the last version whose tutorial runs all apps as the node's user.
const preIsolationRelease = "f1ca73d3"

// followOldTutorial follows the tutorial of preIsolationRelease from its second block up to the heading end.
func (w *world) followOldTutorial(end string) {
	page := filepath.Join(w.Dir, "former.md")
	fixture.RunShell(w.T, ".", "git show "+preIsolationRelease+":docs/tutorial.md >"+page)
	for _, b := range machines.ReadBlocks(w.T, page)[1:] {
		if strings.Contains(b.Before, end) {
			return
		}
		if strings.Contains(b.Before, "At your DNS provider") {
			w.HasRecords.Store(true)
			w.UseTestCA()
		}
		if b.Code == "meshnode status\n" { // a test binary's short version string leaves room for another column
			b.Output = "... quorum yes ..."
		}
		b.Output = strings.ReplaceAll(b.Output, "look with: systemctl", "see: systemctl") // newer versions follow this page
		w.Follow(b)
	}
}

// limitMemory limits the processes that web-1 starts afterwards to 1 GB. systemd is the PID of its init process.
func (w *world) limitMemory(systemd string) {
	groups, err := os.ReadFile("/proc/" + systemd + "/cgroup")
	if err != nil {
		w.T.Fatal(err)
	}
	own := regexp.MustCompile(`:memory:(.*)`).FindSubmatch(groups)
	if own == nil { // cgroup v2 has the controller
		w.Must(`ssh root@web-1 'systemctl set-property system.slice MemoryMax=1G MemorySwapMax=0'`)
		return
	}
	dir := fixture.Mkdir(w.T, filepath.Join("/sys/fs/cgroup/memory", string(own[1]), "meshnode-test-"+systemd))
	fixture.RunShell(w.T, dir, "echo 1G >memory.limit_in_bytes; echo 0 >memory.swappiness; echo "+systemd+" >cgroup.procs")
	w.T.Cleanup(func() {
		_ = exec.Command("kill", "-9", systemd).Run() // else the removal fails
		lab.Eventually(w.T, time.Minute, func() error { return os.Remove(dir) })
	})
}

func TestIntruder(t *testing.T) {
	for name, isolated := range map[string]bool{"isolated": true, "open": false} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, machines.DiskWithNode)
			w.UseProgram(lab.Binary(t))
			w.limitMemory(w.Systemd[0])
			w.Must(`printf '[Service]\nLimitNPROC=300\n' |
				ssh root@web-1 install -D -m 644 /dev/stdin /etc/systemd/system/meshnode.service.d/test.conf`)
			if isolated {
				w.Must("meshnode server add root@web-1")
			} else {
				w.followOldTutorial("## 3.")
			}
			w.Must("scp -r ~/meshnode/e2e/support/intruder/testdata root@web-1:/srv/test")
			intruder.Server{T: t, Program: "/usr/local/bin/meshnode", DataDir: "/var/lib/meshnode", Folder: "/srv/test", IsService: true,
				Shell: func(script string) (string, error) {
					return w.Run("ssh root@web-1 bash <" + fixture.WriteFile(t, filepath.Join(w.Dir, "script"), script))
				}}.TryAll(isolated)
		})
	}
}

// visit requests each URL from six clients, three of them with keep-alive, until stop is called.
func (w *world) visit(urls ...string) (stop func()) {
	var clients sync.WaitGroup
	var sent, failed atomic.Int64
	ctx, cancel := context.WithCancel(w.T.Context())
	for i := range 6 * len(urls) {
		transport, url := w.VisitorTransport(), urls[i/6]
		transport.DisableKeepAlives = i%2 == 0
		clients.Go(func() {
			client := &http.Client{Transport: transport, Timeout: time.Minute}
			defer client.CloseIdleConnections()
			for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
				sent.Add(1)
				if err := expectOK(client, url); err != nil && failed.Add(1) <= 20 {
					w.T.Errorf("%s %s: %v", time.Now().Format(time.StampMilli), url, err)
				}
			}
		})
	}
	return func() {
		cancel()
		clients.Wait()
		w.T.Logf("%d of %d requests failed", failed.Load(), sent.Load())
	}
}

func expectOK(client *http.Client, url string) error {
	response, err := client.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return err
}

func TestUpgradeAndConversion(t *testing.T) {
	w := newWorld(t, machines.DiskWithNode)
	w.UseProgram(lab.Release(t, fixture.LastRelease()))
	w.followOldTutorial("## 8.")
	w.Must(`mkdir ~/album; cd ~/album; echo "const fs = require('fs'); require('http').createServer((q, r) =>
		r.end(fs.appendFileSync('uploads/photo', 'x', { mode: 0o600 }))).listen(3001)" >server.js
		meshnode deploy -n album -host album.test -tls off -shared uploads server.js`)
	const onEach = "for s in web-1 web-2 web-3; do %s || echo failed; done"
	w.Must(fmt.Sprintf(onEach, `meshnode exec album -node $s -- sh -c 'umask 077; echo old >uploads/old'`))
	defer w.visit("https://"+domain+"/", "http://album.test/")()

	w.tryBrokenUpgrades()
	w.UseProgram(lab.Binary(t))
	w.Follow(machines.Block{Code: "meshnode server upgrade", Output: "web-1: upgrading from ...\nthe servers run ..."})
	t.Log(time.Now().Format(time.StampMilli), "upgraded")
	w.Follow(machines.Block{Code: "meshnode doctor || true",
		Output: "apps can read the cluster key and each other's secrets on web-1, web-2, web-3"})
	w.Follow(machines.Block{Code: "meshnode exec album -- id -un", Output: "meshnode"})
	blocks := machines.ReadBlocks(t, "../../../docs/isolation.md")
	for command := range strings.Lines(strings.Replace(blocks[0].Code, "ssh root@web-1 meshnode isolate\n", blocks[1].Code, 1)) {
		t.Log(time.Now().Format(time.StampMilli), command)
		w.Must(command)
	}
	got := w.Must(fmt.Sprintf(onEach,
		`meshnode exec album -node $s -- sh -ec 'echo new >>uploads/old; touch uploads/new; echo $(id -un; cat uploads/old)'`))
	if strings.Count(got, "mn-album old new") != servers {
		t.Errorf("the uploads after the conversion:\n%s", got)
	}
	w.Must("cd ~/shop; echo >>server.js; meshnode deploy && ssh root@web-2 systemctl reload meshnode")
	w.Follow(machines.Block{Code: "ssh root@web-1 meshnode isolate", Output: "web-1 isolates projects already"})
}
