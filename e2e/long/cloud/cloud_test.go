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

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
	"meshnode/node/api"
)

const cloudExamples = "../../../deploy/examples/cloud"

func beginCloudTest(t *testing.T) {
	t.Helper()
	lab.NeedNode(t)
	lab.Beside(t)
}

// cloud is a network without a way out, with a mock as its provider.
type cloud struct {
	*suite.Segment
	mock *cloudMock
	env  []string // the whole environment of the examples: no credentials or proxies of this machine
}

func eachCloud(t *testing.T, test func(*cloud)) {
	beginCloudTest(t)
	for _, provider := range cloudAPIs() {
		t.Run(provider.name, func(t *testing.T) {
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
			c.mock.with(func() {
				if len(c.mock.violations) > 0 || len(c.mock.failures) > 0 {
					t.Errorf("violations: %q; errors not met: %v", c.mock.violations, c.mock.failures)
				}
			})
		})
	}
}

// deploy starts three servers, and runs the README's command for a job.
func (c *cloud) deploy(job string) {
	c.T.Helper()
	for i := 1; i <= 3; i++ {
		n := c.Host(i).Prepare("-join", c.Host(1).IP, "-tag", fmt.Sprint("ipv4=203.0.113.", i), "-tag", fmt.Sprint("ipv6=2001:DB8:0::", i))
		bin := c.T.TempDir() // the hosts share a file system, so each needs a meshnode that finds its own node
		n.Program = filepath.Join(bin, "meshnode")
		fixture.WriteExecutable(c.T, n.Program,
			fmt.Appendf(nil, "#!/bin/sh\nexec env -i '%s' PATH=\"%s:$PATH\" MESHNODE_KEY=%s MESHNODE_DATA_DIR=%s %s \"$@\"\n",
				strings.Join(c.env, "' '"), bin, c.Key, n.Dir, lab.Binary(c.T)), 0o755)
		n.Restart()
		c.Nodes = append(c.Nodes, n)
	}
	c.Nodes[0].Voters(time.Minute, 3, 3)
	readme, err := os.ReadFile(filepath.Join(cloudExamples, "README.md"))
	if err != nil {
		c.T.Fatal(err)
	}
	line := strings.NewReplacer("meshnode", lab.Binary(c.T), "hetzner", c.mock.name, "4711", c.mock.address, "ZONE=example.com",
		"ZONE="+c.mock.zone).
		Replace(string(regexp.MustCompile("meshnode deploy -n " + job + " .*").Find(readme)))
	copied := c.T.TempDir()
	if err := os.CopyFS(copied, os.DirFS(cloudExamples)); err != nil {
		c.T.Fatal(err)
	}
	c.Host(1).Shell("cd %s; TOKEN=mock-token MESHNODE_DATA_DIR=%s %s", copied, c.Nodes[0].Dir, line)
}

// runner waits until the job runs on one of the given servers, and returns that server with its ID.
func (c *cloud) runner(among []*lab.Node) (*lab.Node, int) {
	c.T.Helper()
	var i int
	lab.Eventually(c.T, time.Minute, func() error {
		workers, err := among[0].Workers()
		if i = slices.IndexFunc(among, func(n *lab.Node) bool {
			return slices.ContainsFunc(workers, func(w api.WorkerStatus) bool { return w.Node == n.Name && w.PID > 0 })
		}); err == nil && i < 0 {
			return fmt.Errorf("workers: %+v", workers)
		}
		return err
	})
	return among[i], slices.Index(c.Nodes, among[i]) + 1
}

// await waits until a part of the mock's state is as wanted.
func (c *cloud) await(want any, state func() any) {
	c.T.Helper()
	lab.Eventually(c.T, 3*time.Minute, func() (err error) {
		c.mock.with(func() {
			if got := state(); fmt.Sprint(got) != fmt.Sprint(want) {
				err = fmt.Errorf("the provider has %v, want %v", got, want)
			}
		})
		return err
	})
}

func TestCloudAddress(t *testing.T) {
	eachCloud(t, func(c *cloud) {
		if c.mock.address == "" {
			c.T.Skip("the provider has no addresses")
		}
		owner := func() any { return c.mock.owner }
		c.deploy("address")
		dead, id := c.runner(c.Nodes)
		c.await(id, owner)
		begun := time.Now()
		dead.Kill()
		hung, id := c.runner(c.Others(dead))
		c.await(id, owner)
		c.T.Logf("moved %.1f s after the server was killed", time.Since(begun).Seconds())

		// A node that hangs cannot end its job. That job must not take the address back.
		dead.Restart()
		dead.Voters(time.Minute, 3, 3)
		if pid := hung.Inner(); pid == 0 || syscall.Kill(pid, syscall.SIGSTOP) != nil {
			c.T.Fatal("no node process runs")
		}
		last, id := c.runner(c.Others(hung))
		c.await(id, owner)
		var seen int
		c.mock.with(func() { seen = len(c.mock.requests) })
		c.await(true, func() any { return len(c.mock.requests) >= seen+6 })
		c.await(4, func() any { return c.mock.moves })

		c.mock.with(func() { c.mock.deny = true })
		c.Shows(last, "meshnode logs address")
	})
}

func TestCloudDNS(t *testing.T) {
	eachCloud(t, func(c *cloud) {
		const name, foreign = "www.example.com", "198.51.100.1"
		c.mock.with(func() { c.mock.add(name, "A", foreign) })
		allBut := func(dead int) {
			v4, v6 := []string{foreign}, []string{}
			for id := 1; id <= 3; id++ {
				if id != dead {
					v4, v6 = append(v4, fmt.Sprint("203.0.113.", id)), append(v6, fmt.Sprint("2001:db8::", id))
				}
			}
			c.await(append(v4, v6...), func() any { return append(c.mock.values(name, "A"), c.mock.values(name, "AAAA")...) })
		}
		c.deploy("dns")
		allBut(0)
		dead, id := c.runner(c.Nodes)
		for _, which := range []string{"the job's server", "another server"} { // the job does not move back
			begun := time.Now()
			dead.Kill()
			allBut(id)
			c.T.Logf("%s was removed %.1f s after it was killed", which, time.Since(begun).Seconds())
			dead.Restart()
			allBut(0)
		}
	})
}

func TestCloudTXT(t *testing.T) {
	eachCloud(t, func(c *cloud) {
		const name = "_acme-challenge.example.com"
		txt := func(verb, value string) ([]byte, error) {
			command := c.Host(1).Command("node", filepath.Join(cloudExamples, "txt.js"), verb, name, value)
			command.Env = slices.Concat(c.env, []string{"PROVIDER=" + c.mock.name, "ZONE=" + c.mock.zone, "TOKEN=mock-token"})
			return command.CombinedOutput()
		}
		for _, step := range [][3]string{{"add", "-a", "-a"}, {"add", "b", "-a b"}, {"add", "b", "-a b"},
			{"remove", "-a", "b"}, {"remove", "-a", "b"}, {"remove", "b", ""}} {
			if out, err := txt(step[0], step[1]); err != nil {
				c.T.Fatalf("%v: %v: %s", step, err, out)
			}
			c.await(step[2], func() any { return strings.ReplaceAll(strings.Join(c.mock.values(name, "TXT"), " "), `"`, "") })
		}
		c.mock.with(func() { c.mock.deny = true })
		if out, err := txt("add", "c"); err == nil || strings.Count(string(out), "\n") != 1 || !strings.Contains(string(out), c.mock.denied.code) {
			c.T.Errorf("with wrong credentials: %v: %s", err, out)
		}
	})
}
