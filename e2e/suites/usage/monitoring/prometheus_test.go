package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// A real Prometheus has data for every query of the Grafana dashboard and every metric in the alert rules.
func TestPrometheus(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("needs: apt-get install prometheus")
	}
	lab.Beside(t)
	files, dir := lab.Path(t, "deploy/monitoring"), t.TempDir()
	fixture.RunShell(t, files, "promtool check rules alerts.yml && promtool test rules alerts_test.yml")
	c := startCluster(t, 1)
	n := c.nodes[0]
	c.startShop(asSite()...)
	c.startLoad(80, 10, "/")
	get(t.Context(), c.Client(true), n.URL(80, "/"), "other.test")
	fixture.WriteExecutable(t, filepath.Join(dir, "config.yml"),
		fmt.Appendf(nil, `{ global: { scrape_interval: 1s }, rule_files: [%s/alerts.yml],
  scrape_configs: [{ job_name: meshnode, static_configs: [{ targets: ["127.0.0.1:7947"] }] }] }`, files), 0o600)
	prometheus := n.Command("prometheus", "--config.file="+dir+"/config.yml", "--storage.tsdb.path="+dir,
		"--web.listen-address=127.0.0.1:9090")
	if err := prometheus.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = prometheus.Process.Kill(), prometheus.Wait() })

	var board struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text, _ := os.ReadFile(filepath.Join(files, "grafana.json"))
	rules, _ := os.ReadFile(filepath.Join(files, "alerts.yml"))
	queries := regexp.MustCompile(`meshnode_\w+`).FindAllString(string(rules), -1)
	if err := json.Unmarshal(text, &board); err != nil || len(board.Panels) == 0 || len(queries) == 0 {
		t.Fatal(err)
	}
	for _, panel := range board.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, strings.NewReplacer("$app", ".+", "$__rate_interval", "1m").Replace(target.Expr))
		}
	}
	for _, query := range queries {
		lab.Eventually(t, time.Minute, func() error {
			out, err := n.Command("promtool", "query", "instant", "http://127.0.0.1:9090", query).CombinedOutput()
			if err != nil || !strings.Contains(string(out), "=>") || strings.Contains(string(out), "NaN") {
				return fmt.Errorf("%s: %s", query, out)
			}
			return nil
		})
	}
	lint := exec.Command("promtool", "check", "metrics")
	lint.Stdin = strings.NewReader(strings.Join(regexp.MustCompile(`(?m)^(# \w+ )?meshnode_app_.*\n`).FindAllString(readMetrics(t, n),
		-1), ""))
	if out, err := lint.CombinedOutput(); err != nil {
		t.Errorf("%s", out)
	}
}
