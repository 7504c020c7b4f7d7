package tutorial

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/internet"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// The page reports how long it took to load. With ?tab it goes on asking its server, and reports each longer gap between two answers.
const timedPage = `require('http').createServer((request, response) =>
  response.setHeader('content-type', 'text/html').end(` + "`" + `<script>
  console.log('RESULT', Math.round(performance.now()));
  let last = Date.now();
  if (location.search) setInterval(() => fetch('/', { cache: 'no-store', signal: AbortSignal.timeout(5000) }).then(() => {
    if (Date.now() - last > 3000) console.log('RESULT', Date.now() - last);
    last = Date.now();
  }, () => {}), 1000);
</script>` + "`" + `)).listen(3000);`

// dnsWorld is a shop whose records are those that deploy has printed.
type dnsWorld struct {
	*world
	*internet.Internet
}

func newDNSWorld(t *testing.T) *dnsWorld {
	t.Helper()
	w := newWorld(t, machines.DiskWithNode)
	w.UseProgram(lab.Binary(t))
	w.Must("meshnode server add root@web-1 root@web-2 root@web-3 && mkdir ~/shop && cd ~/shop")
	w.UseTestCA()
	fixture.WriteFile(t, w.Dir+"/home/shop/server.js", timedPage)
	d := &dnsWorld{w, w.Delegate(w.Must("meshnode deploy -n shop -i 1 -host " + domain + " server.js"))}
	w.Must("meshnode set dns=mesh.example.com")
	w.AwaitFor(3*time.Minute, "curl -f https://"+domain)
	d.awaitNamed(servers)
	return d
}

func (d *dnsWorld) awaitNamed(count int) time.Duration {
	d.T.Helper()
	return lab.Eventually(d.T, 2*time.Minute, func() (err error) {
		for _, r := range d.Resolvers() {
			addrs, lookupErr := r.Lookup(domain)
			err = errors.Join(err, lookupErr, suite.AtLeast(len(addrs), count))
		}
		return err
	})
}

// browser is a running Chromium with a new profile.
type browser struct {
	results <-chan time.Duration
	close   func()
}

func openBrowser(t *testing.T, h *lab.Host, url string) browser {
	t.Helper()
	// As root, Chromium starts only without its sandbox. With HappyEyeballsV2 it would find a second address whatever DNS does.
	cmd := h.Command("chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking",
		"--disable-component-update", "--disable-features=HappyEyeballsV2",
		"--no-first-run", "--no-proxy-server", "--ignore-certificate-errors", "--enable-logging=stderr", "--user-data-dir="+t.TempDir(),
		url)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	log, err := cmd.StderrPipe()
	err = errors.Join(err, cmd.Start())
	if err != nil {
		t.Fatal(err)
	}
	results, pattern := make(chan time.Duration, 100), regexp.MustCompile(`RESULT (\d+)`)
	go func() {
		for lines := bufio.NewScanner(log); lines.Scan(); {
			match := pattern.FindStringSubmatch(lines.Text())
			if match != nil {
				ms, _ := strconv.Atoi(match[1]) // it is digits
				results <- time.Duration(ms) * time.Millisecond
			}
		}
	}()
	return browser{results, func() { _, _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL), cmd.Wait() }}
}

// await returns the page's next report, or the limit.
func (b browser) await(limit time.Duration) time.Duration {
	select {
	case took := <-b.results:
		return took
	case <-time.After(limit):
		return limit
	}
}

func (d *dnsWorld) addVisitor(r internet.Resolver) *lab.Host {
	_, err := exec.LookPath("chromium")
	if err != nil {
		d.T.Skip("needs: apt-get install chromium")
	}
	h := d.Lab.AddHost()
	h.JoinPublicNetwork()
	h.NameServer(r.Host.PublicIP())
	h.Shell("sysctl -qw net.ipv6.conf.all.disable_ipv6=1") // an address that appears later would make Chromium drop its connections
	return h
}

func TestNewVisitorsAvoidALostServer(t *testing.T) {
	for name, fault := range map[string]struct{ cause, repair func(d *dnsWorld, server int) }{
		"power cut": {(*dnsWorld).CutPower, (*dnsWorld).RestorePower},
		"split": {
			func(d *dnsWorld, server int) {
				d.Await(fmt.Sprintf("meshnode change shop -on-node web-%d,web-%d", server%3+1, (server+1)%3+1)) // it needs the others
				d.Lab.Host(server).Detach()
			},
			func(d *dnsWorld, server int) { d.Lab.Host(server).Attach() }},
		"lost public link": {
			func(d *dnsWorld, server int) { d.Lab.Host(server).DetachPublic() },
			func(d *dnsWorld, server int) { d.Lab.Host(server).MendPublic() }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDNSWorld(t)
			visitors := []*lab.Host{d.addVisitor(d.Unbound), d.addVisitor(d.BIND)}
			var longest, longestNamed time.Duration
			for round := range 10 {
				server := round%servers + 1
				fault.cause(d, server)
				longestNamed = max(longestNamed, d.watchResolvers(server, 20*time.Second))
				for _, visitor := range visitors {
					b := openBrowser(t, visitor, "https://"+domain)
					longest = max(longest, b.await(30*time.Second))
					b.close()
				}
				fault.repair(d, server)
				d.awaitNamed(servers)
			}
			t.Logf("%s: resolvers named the server for at most %v; after 20 s, a page took at most %v", name, longestNamed, longest)
			if longest > 3*time.Second || longestNamed > 20*time.Second {
				t.Fail()
			}
		})
	}
}

// watchResolvers keeps their caches as full as other visitors would, and returns when they last named a server.
func (d *dnsWorld) watchResolvers(server int, span time.Duration) (lastNamed time.Duration) {
	for begun := time.Now(); time.Since(begun) < span; time.Sleep(250 * time.Millisecond) {
		for _, r := range d.Resolvers() {
			addrs, err := r.Lookup(domain)
			if err != nil {
				d.T.Logf("%s after %v: %v", r.Name, time.Since(begun), err)
			}
			if strings.Contains(strings.Join(addrs, " ")+" ", lab.PublicIP(server)+" ") {
				lastNamed = time.Since(begun)
			}
		}
	}
	return lastNamed
}

func TestOpenTabAfterAPowerCut(t *testing.T) {
	t.Parallel()
	d := newDNSWorld(t)
	visitor := d.addVisitor(d.Unbound)
	tab := openBrowser(t, visitor, "https://"+domain+"/?tab")
	defer tab.close()
	tab.await(30 * time.Second)
	for server := 1; server <= servers; server++ {
		if visitor.Shell("ss -Htn state established dst %s", lab.PublicIP(server)) != "" {
			d.CutPower(server)
			break
		}
	}
	const limit = 4 * time.Minute
	gap := tab.await(limit)
	t.Logf("the tab got no answer for %v", gap)
	if gap == limit {
		t.Error("the tab did not find another server")
	}
}

func TestPlannedWorkBehindDNS(t *testing.T) {
	t.Parallel()
	d := newDNSWorld(t)
	var visitors []*http.Client
	for _, r := range d.Resolvers() {
		visitors = append(visitors, r.NewVisitor(false), r.NewVisitor(true))
	}
	fixture.WriteFile(t, d.Dir+"/home/shop/server.js", "require('http').createServer((q, r) => r.end('{}')).listen(3000)")
	d.Must("meshnode deploy")
	load := lab.StartLoad(20, visitors, []string{"https://" + domain})

	d.Must("ssh root@web-2 systemctl poweroff || true")
	d.AwaitOff(2, 2*time.Minute)
	d.Lab.Host(2).DetachPublic()
	d.RestorePower(2)
	d.awaitNamed(servers)

	d.Show("meshnode drain web-1")
	d.Lab.Host(1).DetachPublic() // as in a maintenance
	d.watchResolvers(1, 5*time.Second)
	d.Lab.Host(1).MendPublic()
	d.Must("meshnode drain -undo web-1")

	added := d.AddHost("web-4")
	added.JoinPublicNetwork()
	d.BootDisk(added, "web-4", len(d.Systemd)+1)
	d.Await("ssh root@web-4 true")
	d.Must("meshnode server add root@web-4")
	took := d.awaitNamed(servers + 1)
	t.Logf("web-4 is in DNS %v after server add", took)
	suite.CheckTime(t, "web-4 is in DNS", took, 30*time.Second)

	d.ExpectRefusal("meshnode server remove web-3", "it is mesh-ns3.example.com, a name server of mesh.example.com")
	d.Show("meshnode server remove -yes web-3")
	d.Lab.Host(3).DetachPublic()
	d.watchResolvers(3, 12*time.Second)
	d.ExpectRefusal("meshnode doctor", "mesh-ns3.example.com")
	suite.Lost(t, "a reboot, a drain, an added and a removed server", load)
}
