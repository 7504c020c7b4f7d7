package former

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// Club is a second project, with what a user can lose since 0.1.0: an added host, a preview, the settings of previews, limited
// certificates, and a file that only an hourly copy has. Recordings hold these values, so its checks must go on accepting them.
type Club struct {
	Certificates    map[string]string `json:"certificates"` // in PEM, by role
	PreviewPassword string            `json:"preview_password"`
	Expires         time.Time         `json:"expires"` // no certificate and no preview lasts longer than a year
	Copied          string            `json:"copied"`  // the time of the hourly copy

	t     *testing.T
	lab   *lab.Lab
	nodes []*lab.Node
}

const (
	clubWorkers  = 2 // with its preview
	clubLifetime = 366 * 24 * time.Hour
	addedHost    = "www.member.test"
)

const clubAppFile = `apps:
  - { name: club, script: server.js, total: 1, on: { node: h2 }, hosts: [club.test], tls: off, shared_paths: [uploads] }
`

const clubServer = `const fs = require('fs'), env = process.env
require('http').createServer((q, s) => {
  if (q.url !== '/') return fs.readFile('uploads' + q.url, (error, text) => s.writeHead(error ? 404 : 200).end(text))
  s.end(JSON.stringify({ node: env.MESHNODE_NODE, version: fs.readFileSync('VERSION') + ' ' + env.API_KEY }))
}).listen(3900)
`

var lastCopy = regexp.MustCompile(`(?m)^h2 +h3 .* (\S+ \S+ UTC)$`)

// DeployClub deploys the club with the commands of program. Call AwaitCopy before its checks.
func DeployClub(t *testing.T, l *lab.Lab, nodes []*lab.Node, program string) *Club {
	t.Helper()
	c := Club{Certificates: map[string]string{}, Expires: time.Now().Add(clubLifetime)}.On(t, l, nodes)

	c.must(program, "deploy", "-settle", "0", "-secret-env", "API_KEY=live-47114711", c.writeProject("production"))
	c.must(program, "exec", "club", "--", "sh", "-c", "printf agreed >uploads/minutes && printf ann >uploads/roster")
	c.must(program, "host", "add", "club", addedHost)

	for _, role := range []string{"previews", "hosts"} {
		c.Certificates[role] = c.must(program, "operator", "create", "-role", role, "-project", "club", "-ttl", clubLifetime.String(),
			"-out", "-", "club-"+role)
	}

	c.must("env", "API_KEY=test-08150815", program, "preview", "set", "-project", "club", "-keep", clubLifetime.String(),
		"-secret-env", "API_KEY")
	c.PreviewPassword = c.deployPreview(program, "pr-1")
	c.must(program, "exec", "club-pr-1", "--", "sh", "-c", "printf bob >uploads/roster")
	return c
}

// On returns the club as the given servers should have it.
func (c Club) On(t *testing.T, l *lab.Lab, nodes []*lab.Node) *Club {
	c.t, c.lab, c.nodes = t, l, nodes
	return &c
}

// AwaitCopy waits for the first hourly copy, which comes within a minute. It then deletes a file, so that only the copy has it.
func (c *Club) AwaitCopy(program string) {
	c.t.Helper()
	lab.Eventually(c.t, 150*time.Second, func() error {
		listed := c.must(program, "data", "list", "club")
		match := lastCopy.FindStringSubmatch(listed)
		if match == nil {
			return fmt.Errorf("there is no copy: %s", listed)
		}

		c.Copied = match[1]
		return nil
	})

	c.must(program, "exec", "club", "--", "rm", "uploads/minutes")
}

// CountWorkers returns how many workers the club keeps running today.
func (c *Club) CountWorkers() int {
	if c.hasExpired() {
		return clubWorkers - 1
	}
	return clubWorkers
}

func (c *Club) hasExpired() bool { return time.Now().After(c.Expires) }

// ExpectWhole checks all that a snapshot has too. It changes no data.
func (c *Club) ExpectWhole() {
	c.t.Helper()
	for _, host := range []string{"club.test", addedHost} {
		c.awaitPage(traffic.Exchange{Host: host, Path: "/"}, `200 .*"production live-47114711"}`)
		c.awaitPage(traffic.Exchange{Host: host, Path: "/roster"}, "200 ann")
	}

	if c.hasExpired() {
		c.t.Log("the recorded certificates have expired")
		return
	}

	c.expectAllowed("hosts", addedHost, "host", "list", "club")
	c.expectRefused("hosts", "host", "list", "shop")
	c.expectRefused("hosts", "preview", "list")
	c.expectAllowed("previews", "", "preview", "list")
	c.expectRefused("previews", "stop", "club")
	c.expectRefused("previews", "host", "remove", "club", addedHost)
}

// ExpectPreview checks the preview with its password, secret and file. It changes no data.
func (c *Club) ExpectPreview() {
	c.t.Helper()
	if c.hasExpired() {
		suite.AwaitOutput(c.t, c.nodes[0], "no previews", "preview", "list", "-project", "club")
		return
	}

	const host = "pr-1.club.test"
	login := "preview:" + c.PreviewPassword
	c.awaitPage(traffic.Exchange{Host: host, Path: "/", Login: login}, `200 .*"pr-1 test-08150815"}`)
	c.awaitPage(traffic.Exchange{Host: host, Path: "/roster", Login: login}, "200 bob")
	c.awaitPage(traffic.Exchange{Host: host, Path: "/"}, "401.*")
}

// ExpectPreviewSettings deploys the preview pr-2, and checks that it gets the stored secret and lifetime.
func (c *Club) ExpectPreviewSettings() {
	c.t.Helper()
	login := "preview:" + c.deployPreview(lab.Binary(c.t), "pr-2")
	c.awaitPage(traffic.Exchange{Host: "pr-2.club.test", Path: "/", Login: login}, `200 .*"pr-2 test-08150815"}`)
}

// ExpectCopy brings the deleted file back from the hourly copy.
func (c *Club) ExpectCopy() {
	c.t.Helper()
	minutes := traffic.Exchange{Host: "club.test", Path: "/minutes"}
	c.awaitPage(minutes, "404")
	c.must(lab.Binary(c.t), "data", "restore", "club", "-at", c.Copied, "uploads/minutes")
	c.awaitPage(minutes, "200 agreed")
}

// startLoad sends requests for the added host to every server, on new and on keep-alive connections.
func (c *Club) startLoad(rate int) *lab.Load {
	var urls []string
	for _, n := range c.nodes {
		urls = append(urls, n.URL(80, "/"))
	}

	clients := []*http.Client{c.lab.SiteClient(addedHost, nil, true), c.lab.SiteClient(addedHost, nil, false)}
	return lab.StartLoad(rate, clients, urls)
}

func (c *Club) writeProject(version string) (dir string) {
	dir = filepath.Join(c.t.TempDir(), "club")
	fixture.WriteFile(c.t, filepath.Join(dir, "package.json"), `{"name": "club"}`)
	fixture.WriteFile(c.t, filepath.Join(dir, "meshnode.yaml"), clubAppFile)
	fixture.WriteFile(c.t, filepath.Join(dir, "server.js"), clubServer)
	fixture.WriteFile(c.t, filepath.Join(dir, "VERSION"), version)
	return dir
}

func (c *Club) deployPreview(program, name string) (password string) {
	c.t.Helper()
	out := c.must(program, "deploy", "-json", "-settle", "0", "-project", "club", "-preview", name, c.writeProject(name))

	var preview struct {
		Password          string
		Deployed, Expires time.Time
	}
	err := json.Unmarshal([]byte(out), &preview)
	if err != nil {
		c.t.Fatalf("%v: %s", err, out)
	}

	if preview.Expires.Sub(preview.Deployed).Round(time.Hour) != clubLifetime {
		c.t.Errorf("the preview does not last for %s: %s", clubLifetime, out)
	}
	return preview.Password
}

func (c *Club) must(program string, args ...string) string {
	c.t.Helper()
	r := c.nodes[0].RunBy(program, args...)
	if r.Code != 0 {
		c.t.Fatalf("%v: exit %d\n%s%s", args, r.Code, r.Out, r.Err)
	}
	return r.Out
}

// awaitPage waits until each server answers so. The pattern has to match the status code and the whole body, with a space between them.
func (c *Club) awaitPage(request traffic.Exchange, pattern string) {
	c.t.Helper()
	want := regexp.MustCompile("(?s)^" + pattern + "$")
	for _, n := range c.nodes {
		lab.Eventually(c.t, time.Minute, func() error {
			got, _, err := request.Send(c.lab.Client(true), n)
			if err == nil && !want.MatchString(got) {
				return fmt.Errorf("%s%s through %s: %.200q, want %s", request.Host, request.Path, n.Name, got, pattern)
			}
			return err
		})
	}
}

// runAs runs a command with the certificate of a role, and returns all that it has printed.
func (c *Club) runAs(role string, args []string) (string, error) {
	n := c.nodes[0]
	file := fixture.WriteFile(c.t, filepath.Join(c.t.TempDir(), role+".pem"), c.Certificates[role])
	out, err := n.Command(lab.Binary(c.t), append(args, "-addr", n.IP+":7946", "-cert", file)...).CombinedOutput()
	return string(out), err
}

func (c *Club) expectAllowed(role, want string, args ...string) {
	c.t.Helper()
	out, err := c.runAs(role, args)
	if err != nil || !strings.Contains(out, want) {
		c.t.Errorf("%v with the role %s: %v, want %q\n%s", args, role, err, want, out)
	}
}

func (c *Club) expectRefused(role string, args ...string) {
	c.t.Helper()
	out, err := c.runAs(role, args)
	if err == nil || !strings.Contains(out, "is limited to the "+role+" of club") {
		c.t.Errorf("%v with the role %s: %v, want a refusal\n%s", args, role, err, out)
	}
}
