package scale

import (
	"fmt"
	"testing"
	"time"

	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/traffic"
)

const uploadCounter = `require('http').createServer((q, s) => s.end(require('fs').readdirSync('uploads').length + ' files')).listen(%d)`

// TestAtScaleUploads deploys an app with 100,000 undeclared uploads and one without, in turn, each on a server of its own.
func TestAtScaleUploads(t *testing.T) {
	l, nodes := scaleCluster(t, 1)
	other := l.AddHost()
	nodes = append(nodes, other.Start("-join", other.IP+":7946"))
	nodes[1].Voters(30*time.Second, 1, 1)
	dirs, spent := []string{t.TempDir(), t.TempDir()}, make([]time.Duration, 2)
	for round := range 12 {
		for i, n := range nodes {
			fixture.WriteFile(t, dirs[i]+"/server.js", fmt.Sprintf(uploadCounter+" // %d", 3000, round))
			fixture.WriteFile(t, dirs[i]+"/uploads/default.png", "picture")
			fixture.WriteFile(t, dirs[i]+"/meshnode.yaml", "apps: [{ name: shop, script: server.js, instances: 1 }]")
			before := n.CPU()
			_, cpu := timeCommand(t, n, "deploy", dirs[i])
			if round >= 2 { // the second deploy has kept the uploads
				spent[i] += cpu + n.CPU() - before
			}
		}
		if round == 0 {
			nodes[1].Must("exec", "shop", "--", "sh", "-c", "cd uploads && seq 100000 | xargs touch")
		}
	}
	if err := traffic.CheckAnswer(t, l.Client(true), nodes[1].URL(3000, "/"), "", "100001 files"); err != nil {
		t.Error(err)
	}
	t.Logf("CPU of command and server for ten deploys: %v without uploads, %v with them", spent[0], spent[1])
	if spent[1] > 2*spent[0] {
		t.Error("the uploads more than double it")
	}
}
