package cli

import (
	"bytes"
	"io"
	"regexp"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// deprecated matches the help line of a deprecated series, and captures its name and its successor.
var deprecated = regexp.MustCompile(`(?m)^# HELP (\S+) Deprecated: use (\S+)\.$`)

// Every series in /metrics follows the Prometheus naming rules, or is deprecated and names an existing successor.
func TestNamesOfMetrics(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	nodes := l.Cluster("-http", "0.0.0.0:7947")
	nodes[0].Must("start", "-n", "any", "-i", "1", "-mode", "port", "-port", "8080", fixture.GoProgram(t))
	for _, n := range nodes {
		var text []byte
		lab.Eventually(t, 20*time.Second, func() error { // raft measures its log every ten seconds
			res, err := l.Client(true).Get("http://" + n.IP + ":7947/metrics")
			if err != nil {
				return err
			}
			defer res.Body.Close()
			text, err = io.ReadAll(res.Body)
			return err
		})
		successor := make(map[string]string)
		for _, m := range deprecated.FindAllSubmatch(text, -1) {
			successor[string(m[1])] = string(m[2])
			if !bytes.Contains(text, []byte("\n# TYPE "+string(m[2])+" ")) {
				t.Errorf("%s names %s, which is not there", m[1], m[2])
			}
		}
		problems, err := promlint.New(bytes.NewReader(text)).Lint()
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range problems {
			if successor[p.Metric] == "" {
				t.Errorf("%s: %s: %s", n.Name, p.Metric, p.Text)
			}
		}
		all := bytes.Count(text, []byte("\n# TYPE "))
		t.Logf("%s: %d names, %d of them old ones with a successor", n.Name, all, len(successor))
		for old := range successor {
			if old != "meshnode_supervisor_starts" && old != "meshnode_store_apply" {
				t.Errorf("%s is an alias that the manual does not show", old)
			}
		}
		for _, name := range []string{"meshnode_supervisor_starts", "meshnode_supervisor_starts_total", "meshnode_runtime_gc_pause_seconds"} {
			if !bytes.Contains(text, []byte("\n# TYPE "+name+" ")) {
				t.Errorf("%s: no %s", n.Name, name)
			}
		}
	}
}
