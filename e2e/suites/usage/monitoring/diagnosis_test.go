package monitoring

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

// erringApp logs a handled error for /handled and /throw. The latter then ends it with another error.
const erringApp = `require('http').createServer((request, response) => {
  if (request.url !== '/') console.error(new Error('card declined'))
  if (request.url === '/throw') setTimeout(() => { throw new RangeError('no such shelf') })
  response.writeHead(request.url === '/handled' ? 500 : 200).end()
}).listen(3000)`

func startErringApp(t *testing.T, n *lab.Node, flags ...string) {
	t.Helper()
	script := filepath.Join(t.TempDir(), "server.js")
	fixture.WriteFile(t, script, erringApp)
	n.Must("start", slices.Concat([]string{"-n", "shop", "-i", "1", "-settle", "0"}, flags, []string{script})...)
}

// findCommand returns the arguments of the command that ends a line of the text.
func findCommand(t *testing.T, text string) []string {
	t.Helper()
	found := regexp.MustCompile(`(?m): meshnode ([^)\n]*)\)?$`).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("no command in:\n%s", text)
	}
	return strings.Fields(found[1])
}

func TestHandledErrorIsNoCauseOfACrash(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 1)
	n := c.nodes[0]
	startErringApp(t, n, "-restart-delay", "1h") // so that the finding stays
	expectCause := func(cause string) {
		t.Helper()
		for _, command := range []string{"events", "status"} {
			suite.AwaitOutput(t, n, cause, command)
			if out := n.Must(command).Out; strings.Contains(out, "card declined") {
				t.Errorf("%s names the handled error:\n%s", command, out)
			}
		}
	}
	get(t.Context(), c.Client(false), n.URL(3000, "/throw"), "shop")
	expectCause("exited with code 1: RangeError: no such shelf")

	n.Must("restart", "shop")
	get(t.Context(), c.Client(false), n.URL(3000, "/handled"), "shop")
	workers, err := n.Workers()
	if err != nil || len(workers) != 1 || workers[0].PID == 0 {
		t.Fatalf("workers %+v, %v", workers, err)
	}
	err = syscall.Kill(workers[0].PID, syscall.SIGKILL)
	if err != nil {
		t.Fatal(err)
	}
	expectCause("ended by signal 9")
}

func TestRoutesSayWhyThereAreNone(t *testing.T) {
	lab.Beside(t)
	for _, verb := range []string{"start", "deploy"} {
		t.Run(verb, func(t *testing.T) {
			c := startCluster(t, 1)
			n, dir := c.nodes[0], t.TempDir()
			fixture.WriteFile(t, dir+"/server.js", erringApp)
			project.ExpectText(t, n.RunLong(dir, verb, "-n", "shop", "-i", "1", "-settle", "0", "server.js"), "shop")
			get(t.Context(), c.Client(false), n.URL(3000, "/"), "shop")
			answer := n.Must("routes", "shop")
			project.ExpectText(t, answer, "shop has no routes, because")
			remedy := findCommand(t, strings.Replace(answer.Out, "SCRIPT", "server.js", 1))
			if r := n.RunLong(dir, remedy...); r.Code != 0 {
				t.Fatalf("%s: %+v", remedy, r)
			}
			lab.Eventually(t, 30*time.Second, func() error {
				get(t.Context(), c.Client(false), n.URL(3000, "/"), "shop")
				return suite.AtLeast(strings.Count(n.Must("routes", "shop").Out, "GET /"), 1)
			})
		})
	}
}

func TestCommandsSayWhatALostServerWithholds(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 3)
	n := c.nodes[0]
	startErringApp(t, n, "-on-node", "h3", "-host", "shop.test", "-tls", "off")
	lab.Eventually(t, 30*time.Second, func() error {
		get(t.Context(), c.Client(false), n.URL(80, "/handled"), "shop.test")
		return suite.AtLeast(strings.Count(n.Run("routes", "shop", "/handled").Out, "card declined"), 1)
	})
	c.nodes[2].Kill()
	suite.AwaitOutput(t, n, ":7946) has failed", "status")
	for _, command := range []string{"routes", "list", "describe"} {
		project.ExpectText(t, n.Must(command, "shop"), "no answer from h3")
	}
	project.ExpectText(t, n.Run("routes", "shop", "/handled"), "no answer from h3")
	project.ExpectText(t, n.Must("logs", "-node", "h3"), "h3 cannot be reached")
	n.Must("force-leave", "h3")
	suite.AwaitOutput(t, n, `"status": "left"`, "status", "-json")
	project.ExpectText(t, n.Must("logs", "-node", "h3"), "h3 cannot be reached", "it has left the cluster")
}

func TestCutListsLeadToTheRest(t *testing.T) {
	lab.Beside(t)
	c := startCluster(t, 1)
	n, script := c.nodes[0], filepath.Join(t.TempDir(), "server.js")
	fixture.WriteFile(t, script, `require('http').createServer((request, response) => {
  for (let i = 0; request.url === '/loud' && i < 200; i++) console.error('line ' + i + '.')
  response.writeHead(request.url === '/loud' ? 500 : 200).end()
}).listen(3000)`)
	n.Must("start", "-n", "shop", "-i", "1", "-settle", "0", "-host", "shop.test", "-tls", "off", script)
	for letter := 'a'; letter <= 'z'; letter++ {
		get(t.Context(), c.Client(false), n.URL(80, "/page"+string(letter)), "shop.test")
	}
	get(t.Context(), c.Client(false), n.URL(80, "/loud"), "shop.test")
	follow := func(text string, wanted ...string) {
		t.Helper()
		command := findCommand(t, text)
		project.ExpectText(t, n.Must(command[0], command[1:]...), wanted...)
	}
	suite.AwaitOutput(t, n, "and 7 more", "routes", "shop")
	follow(n.Must("routes", "shop").Out, "/pagea", "/pagez")
	suite.AwaitOutput(t, n, "(140 more lines", "routes", "shop", "/loud")
	follow(n.Must("routes", "shop", "/loud").Out, "line 0.", "line 199.")
	suite.AwaitOutput(t, n, "ROUTES OF shop", "top")
	follow(n.Must("top").Out, "/pagea", "/pagez")
	project.ExpectText(t, n.Must("logs", "shop"), "only the newest 15 lines")
	// An app's view in top names these two.
	project.ExpectText(t, n.Must("logs", "shop", "-lines", "1000"), "line 0.")
	project.ExpectText(t, n.Must("events", "shop", "-n", "4000"), "shop gets release 1")
}

func TestCutReportOfAssetsLeadsToTheRest(t *testing.T) {
	lab.Beside(t)
	n, dir := startCluster(t, 1).nodes[0], t.TempDir()
	apps := "apps:\n"
	for letter := 'a'; letter <= 'k'; letter++ {
		apps += fmt.Sprintf("- { name: site-%c, root: public, hosts: [%[1]c.test], tls: off, assets: { /assets: public/assets } }\n",
			letter)
	}
	fixture.WriteFile(t, dir+"/meshnode.yaml", apps)
	fixture.WriteFile(t, dir+"/public/index.html", "hello")
	fixture.WriteFile(t, dir+"/public/assets/page-0a1b2c3d.js", "")
	report := n.RunLong(dir, "deploy", "-settle", "0")
	_, hint, _ := strings.Cut(report.Out+report.Err, "only 10 of 11 apps")
	if hint == "" {
		t.Fatalf("%+v", report)
	}
	project.ExpectText(t, n.RunLong(dir, findCommand(t, hint)...), "site-k: open pages keep their files")
}
