package tutorial

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
)

func TestTwentyPreviewsCostProductionNothing(t *testing.T) {
	const previews, atOnce = 20, 4
	w := machines.Boot(t, machines.DiskWithNode)
	w.OpenPreviewShop()
	w.RunWorkflowStep("Connect", "")
	var urls []string
	for server := 1; server <= machines.Servers; server++ {
		urls = append(urls, w.Lab.Host(server).URL(80, "/ping"))
	}
	load := lab.StartLoad(30, []*http.Client{w.Lab.SiteClient(machines.Domain, nil, false)}, urls)

	w.Must(fmt.Sprintf("seq %d | ci xargs -P %d -I N meshnode deploy -preview pr-N", previews, atOnce))
	for number := 1; number <= previews; number++ {
		w.Must(fmt.Sprintf("visit pr-%d /1 -X POST && visit pr-%[1]d /upload | grep 'postgres=1 redis=1'", number))
	}
	w.Show("meshnode status", "^and 20 previews")

	w.Must("meshnode preview set -keep 45s")
	w.Must(fmt.Sprintf("seq %d | ci xargs -P %d -I N meshnode deploy -preview pr-N", previews, atOnce))
	w.AwaitFor(5*time.Minute, "meshnode preview list | grep 'no previews'")
	w.AwaitNoPreviews()

	sent, failed, _ := load.Stop()
	t.Logf("production has lost %d of %d requests", len(failed), sent)
	if len(failed) > 0 {
		t.Error(strings.Join(failed[:min(len(failed), 10)], "\n"))
	}
}
