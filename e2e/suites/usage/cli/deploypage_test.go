package cli

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/manual"
	"meshnode/e2e/support/project"
)

// deployPage is the manual page whose commands need the example project shown on it.
const deployPage = "deploy.md"

// Every command of the page works on the project that the page shows.
func TestDeployPageCommands(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	page, err := os.ReadFile("../../../../docs/" + deployPage)
	if err != nil {
		t.Fatal(err)
	}
	l := lab.New(t, 2) // a canary needs two servers
	p := project.New(t, l, l.Cluster()[0])
	file := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(page)[1]
	p.Write("meshnode.yaml", strings.ReplaceAll(string(file), "[shop.example.com]", "[shop.test], tls: off"))
	p.Write("staging.yaml", strings.ReplaceAll(string(file), "[shop.example.com]", "[shop.test], tls: off, basic_auth: { ann: secret }"))
	for name, text := range map[string]string{"migrate.js": "", "report.js": "", "jwt.pem": "key",
		"mailer.js": "setInterval(() => {}, 1000)"} {
		p.Write(name, text)
	}
	for i := range 4 { // the page rolls back to release 3
		p.Release(strconv.Itoa(i), 0, "-settle", "0")
	}
	for i, line := range manual.ListCommands(string(page)) {
		if strings.HasPrefix(line, "meshnode deploy") {
			p.Write("changed.txt", strconv.Itoa(i))
		}
		cmd := p.N.Command("sh", "-c", strings.NewReplacer("web-4", "h1", "meshnode ", lab.Binary(t)+" ").Replace(line))
		cmd.Dir, cmd.Env = p.Dir, append(os.Environ(), "MESHNODE_DATA_DIR="+p.N.Dir, "STRIPE_KEY=key")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", line, err, out)
		}
	}
}
