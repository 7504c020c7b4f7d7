package workers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// If PM2 still holds the port, start reports this and names the command that frees it. The app is then served without further action, even
// though it only logs listen errors.
func TestMoveFromPM2(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	old := &manager{name: "pm2", host: l.Host(1), root: publicTempDir(t, "move"), argv: []string{"node", needPM2(t)},
		env: []string{"PM2_HOME=" + t.TempDir(), "PM2_DISABLE_VERSION_CHECK=true"}}
	const app = `require('http').createServer((req, res) => res.end(process.env.MESHNODE_NODE ? 'new' : 'old')).on('error', (e) => console.log(e.code)).listen(38100);
setInterval(() => {}, 1000);`
	for name, text := range map[string]string{"app.js": app, "ecosystem.config.js": "module.exports = { apps: [{ name: 'shop', script: 'app.js' }] };"} {
		if err := os.WriteFile(filepath.Join(old.root, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	defer func() { _ = old.run(t, ".", "kill") }()
	if err := old.run(t, ".", "start", "ecosystem.config.js"); err != nil {
		t.Fatal(err)
	}
	client, url := l.Client(true), l.Host(1).URL(38100, "/")
	lab.Eventually(t, 10*time.Second, func() error { return checkBody(client, url, "old") })
	n := l.Host(1).Start()
	n.Voters(20*time.Second, 1, 1)
	r := n.Run("start", filepath.Join(old.root, "ecosystem.config.js"))
	if r.Code != 1 || !strings.Contains(r.Err, "port 38100 is held by ") || !strings.Contains(r.Err, "pm2 stop shop") {
		t.Errorf("start: exit %d\n%s", r.Code, r.Err)
	}
	if err := old.run(t, ".", "stop", "shop"); err != nil {
		t.Fatal(err)
	}
	took := lab.Eventually(t, 10*time.Second, func() error { return checkBody(client, url, "new") })
	t.Logf("served %s after PM2 has let go of the port", took.Round(10*time.Millisecond))
}
