package monitoring

import (
	"cmp"
	"flag"
	"net/url"
	"os"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/browser"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

var screenshots = flag.String("screenshots", "", "folder that keeps the screenshots of TestPageInChromium")

func TestPageInChromium(t *testing.T) {
	browser.Need(t)
	if !suite.Full() {
		t.Skip("takes a minute: make test-monitoring")
	}
	lab.Beside(t)
	c := startCluster(t, 3)
	n := c.nodes[0]
	l, setSlow, _ := slowService(c)
	n.Must("start", "-n", "web", "-i", "1", "-settle", "0", "-env", "PORT=3001", lab.App(t, "slowable.js"))
	c.startLoad(3001, 5, "/")
	n.Run("start", "-n", "mailer", "-total", "1", "-settle", "0", "sh", "--", "-c",
		"echo 'Error: <img src=x onerror=alert(1)>' >&2; exit 1")
	c.awaitSeconds(l, 40)
	setSlow(true)
	c.awaitMessage(api.FindingSlow, 1, "started")
	get(t.Context(), c.Client(true), n.URL(3000, "/?say="+url.QueryEscape("<script>alert(1)</script>")), "shop")
	page, _ := c.startDashboard(n)
	check := n.Command("node", "testdata/page.js", page, cmp.Or(*screenshots, t.TempDir()))
	check.Env = append(os.Environ(), "NODE_PATH="+lab.App(t, "node_modules"))
	out, err := check.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Error(err)
	}
}
