package cloud

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

const (
	cloudExamples  = "../../../deploy/examples/cloud"
	www, foreignIP = "www.example.com", "198.51.100.1"
)

func beginCloudTest(t *testing.T) {
	t.Helper()
	lab.NeedNode(t)
	lab.Beside(t)
}

// cloud is an isolated network with a mock cloud provider.
type cloud struct {
	*suite.Segment
	mock *cloudMock
	env  []string // the whole environment of the examples: no credentials or proxies of this machine
}

func eachCloud(t *testing.T, providers []cloudAPI, test func(*cloud)) {
	beginCloudTest(t)
	for _, provider := range providers {
		t.Run(provider.name, func(t *testing.T) {
			lab.Beside(t)
			if _, err := exec.LookPath("aws"); err != nil && provider.name == "aws" {
				t.Skip("needs the AWS command line: apt-get install awscli")
			}
			c := &cloud{Segment: suite.NewEmptySegment(t, 3),
				mock: &cloudMock{cloudAPI: provider, mux: http.NewServeMux(), failures: provider.transient}}
			provider.routes(c.mock)
			var l net.Listener
			if err := c.Inside(func() (err error) { l, err = net.Listen("tcp", c.ClientIP()+":80"); return err }); err != nil {
				t.Fatal(err)
			}
			server := &http.Server{Handler: c.mock}
			go func() { _ = server.Serve(l) }()
			defer server.Close()
			url := "http://" + c.ClientIP()
			c.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "API_URL=" + url + "/api", "METADATA_URL=" + url,
				"AWS_EC2_METADATA_SERVICE_ENDPOINT=" + url, "AWS_METADATA_SERVICE_TIMEOUT=10", "AWS_MAX_ATTEMPTS=1",
				"AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null", "BOTO_CONFIG=/dev/null", "INTERVAL=3"}
			test(c)
			c.mock.withLock(func() {
				if len(c.mock.violations) > 0 || len(c.mock.failures) > 0 {
					t.Errorf("violations: %q; errors not met: %v", c.mock.violations, c.mock.failures)
				}
			})
		})
	}
}

// deploy starts three servers, of which the first two have IPv6, and a job.
func (c *cloud) deploy(job string, replacements ...string) {
	c.T.Helper()
	for i := 1; i <= 3; i++ {
		flags := []string{"-join", c.Host(1).IP, "-tag", fmt.Sprint("ipv4=203.0.113.", i)}
		if i < 3 {
			flags = append(flags, "-tag", fmt.Sprint("ipv6=2001:DB8:0::", i))
		}
		n := c.Host(i).Prepare(flags...)
		bin := c.T.TempDir() // the hosts share a file system, so each needs a meshnode that finds its own node
		n.Program = filepath.Join(bin, "meshnode")
		fixture.WriteExecutable(c.T, n.Program,
			fmt.Appendf(nil, "#!/bin/sh\nexec env -i '%s' PATH=\"%s:$PATH\" "+
				"MESHNODE_ISOLATE=$MESHNODE_ISOLATE MESHNODE_KEY=%s MESHNODE_DATA_DIR=%s %s \"$@\"\n",
				strings.Join(c.env, "' '"), bin, c.Key, n.Dir, lab.Binary(c.T)), 0o755)
		n.Restart()
		c.Nodes = append(c.Nodes, n)
	}
	c.Nodes[0].Voters(time.Minute, 3, 3)
	c.T.Cleanup(func() {
		if c.T.Failed() {
			c.T.Log(c.Nodes[2].Run("logs", job, "-n", "20").Out)
		}
	})
	c.runCommand(c.Nodes[0], job, replacements...)
}

// runCommand runs the README's command for a job, with pairs of replacements.
func (c *cloud) runCommand(n *lab.Node, job string, replacements ...string) {
	c.T.Helper()
	readme, err := os.ReadFile(filepath.Join(cloudExamples, "README.md"))
	if err != nil {
		c.T.Fatal(err)
	}
	line := strings.NewReplacer("meshnode", lab.Binary(c.T), "hetzner", c.mock.name, "4711", c.mock.address, "ZONE=example.com",
		"ZONE="+c.mock.zone).
		Replace(string(regexp.MustCompile("meshnode deploy -n " + job + " .*").Find(readme)))
	line = strings.NewReplacer(replacements...).Replace(line)
	copied := filepath.Join(c.T.TempDir(), "cloud")
	if err := os.CopyFS(copied, os.DirFS(cloudExamples)); err != nil {
		c.T.Fatal(err)
	}
	n.Shell("cd %s; TOKEN=mock-token MESHNODE_DATA_DIR=%s %s", copied, n.Dir, line)
}

// awaitNewOwner waits until a server other than previous has the address, and returns that server with its ID.
func (c *cloud) awaitNewOwner(previous int) (n *lab.Node, id int) {
	c.T.Helper()
	c.await(true, func() any { id = c.mock.owner; return id != 0 && id != previous })
	return c.Nodes[id-1], id
}

// awaitRecords waits until www.example.com has the addresses of the given servers, and that of another machine.
func (c *cloud) awaitRecords(ids ...int) {
	c.T.Helper()
	v4, v6 := []string{foreignIP}, []string{}
	for _, id := range ids {
		if v4 = append(v4, fmt.Sprint("203.0.113.", id)); id < 3 {
			v6 = append(v6, fmt.Sprint("2001:db8::", id))
		}
	}
	c.await(append(v4, v6...), func() any { return append(c.mock.values(www, "A"), c.mock.values(www, "AAAA")...) })
}

// awaitRequests waits until the provider has received count more requests.
func (c *cloud) awaitRequests(count int) {
	c.T.Helper()
	c.mock.withLock(func() { count += len(c.mock.requests) })
	c.await(true, func() any { return len(c.mock.requests) >= count })
}

// await waits until state, called with the mock locked, returns want.
func (c *cloud) await(want any, state func() any) {
	c.T.Helper()
	lab.Eventually(c.T, 3*time.Minute, func() (err error) {
		c.mock.withLock(func() {
			if got := state(); fmt.Sprint(got) != fmt.Sprint(want) {
				err = fmt.Errorf("the provider has %v, want %v", got, want)
			}
		})
		return err
	})
}

func TestCloudAddress(t *testing.T) {
	providers := slices.DeleteFunc(append(cloudAPIs(), reservedIPv6()), func(p cloudAPI) bool { return p.address == "" })
	eachCloud(t, providers, func(c *cloud) {
		c.deploy("address")
		dead, id := c.awaitNewOwner(0)
		begun := time.Now()
		dead.Kill()
		hung, id := c.awaitNewOwner(id)
		c.T.Logf("moved %.1f s after the server was killed", time.Since(begun).Seconds())
		if time.Since(begun) < 4*time.Second {
			c.T.Error("the address has moved before an upgrade of the server could have ended")
		}

		// A node that hangs cannot end its job. That job must not take the address back.
		dead.Restart()
		dead.Voters(time.Minute, 3, 3)
		if pid := hung.Inner(); pid == 0 || syscall.Kill(pid, syscall.SIGSTOP) != nil {
			c.T.Fatal("no node process runs")
		}
		last, _ := c.awaitNewOwner(id)
		c.awaitRequests(6)
		c.await(4, func() any { return c.mock.moves })

		c.mock.withLock(func() { c.mock.deny = true })
		c.awaitWarning(last, "meshnode logs address")
	})
}

func TestCloudDNS(t *testing.T) {
	eachCloud(t, cloudAPIs(), func(c *cloud) {
		c.mock.withLock(func() { c.mock.add(www, "A", foreignIP) })
		c.deploy("dns")
		c.awaitRecords(1, 2, 3)
		begun := time.Now()
		c.Nodes[0].Kill() // runs the active job
		c.awaitRecords(2, 3)
		c.T.Logf("a server was removed %.1f s after it was killed", time.Since(begun).Seconds())
		c.Nodes[0].Restart()
		c.awaitRecords(1, 2, 3)
		c.Nodes[1].Kill()
		c.awaitRecords(1, 3)
	})
}
