package deploys

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
)

// A waiting command fails with an explanation if a second command undoes its change.
func TestOvertakenCommandsFail(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	for app, c := range map[string]struct{ first, second, wantErr string }{
		"a": {"stop a", "start -detach a", "a: was started again meanwhile"},
		"b": {"delete b", "start -detach -n b SCRIPT", "b: was started again meanwhile"},
		"c": {"reload c", "stop -detach c", "c: was stopped meanwhile"},
		"d": {"reload d", "delete -detach d", "d: was deleted meanwhile"},
		"e": {"change e -env A=1", "stop -detach e", "e: was stopped meanwhile"},
		"f": {"drain -yes " + n.Name, "drain -undo " + n.Name, "was undone meanwhile"},
	} {
		// While the file "hold" exists, the worker neither becomes ready nor exits, and creates the file "held".
		dir := fixture.WriteFiles(t, map[string]string{"web.js": `
const fs = require('fs')
const after = f => fs.existsSync(__dirname + '/hold') ? (fs.writeFileSync(__dirname + '/held', ''), setTimeout(after, 20, f)) : f()
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => after(() => process.exit(0)))
setInterval(() => {}, 1000)
after(() => process.send('ready'))`})
		script := filepath.Join(dir, "web.js")
		run := func(line string) lab.Result {
			words := strings.Fields(strings.ReplaceAll(line, "SCRIPT", script))
			return n.Run(words[0], words[1:]...)
		}
		n.Must("start", "-n", app, "-i", "1", "-wait-ready", "-listen-timeout", "1m", "-kill-timeout", "1m", script)
		hold, ended := fixture.WriteFile(t, filepath.Join(dir, "hold"), ""), make(chan lab.Result, 1)
		go func() { ended <- run(c.first) }()
		lab.Eventually(t, time.Minute, func() error {
			_, err := os.Stat(filepath.Join(dir, "held"))
			return err
		})
		if r := run(c.second); r.Code != 0 {
			t.Errorf("%s: exit code %d\n%s%s", c.second, r.Code, r.Out, r.Err)
		}
		if err := os.Remove(hold); err != nil {
			t.Fatal(err)
		}
		if r := <-ended; r.Code != 1 || !strings.Contains(r.Err, c.wantErr) {
			t.Errorf("%s, then %s: exit code %d\n%s%s", c.first, c.second, r.Code, r.Out, r.Err)
		}
	}
}

// When its server becomes unreachable, a remote deploy follows the rollout to its end through the next server of the context.
func TestDeployGoesOnThroughAnotherServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("cutting a link needs root")
	}
	nodes := l.Cluster()
	p := project.New(t, l, nodes[0], project.Migration+", on: { nodes: ["+nodes[1].Name+"] }",
		"name: shop, script: server.js, instances: 1")
	release := p.HoldStep()
	deploy := nodes[1].Command("sh", "-ec", `printenv PASS | "$0" context add prod "$@" -cert -; "$0" deploy -context prod -wait 2m`,
		lab.PortableClient(t), nodes[2].IP, nodes[0].IP, nodes[1].IP)
	deploy.Env = []string{"HOME=" + t.TempDir(), "PATH=" + os.Getenv("PATH"),
		"PASS=" + nodes[0].Must("operator", "create", "ci", "-role", "admin", "-out", "-").Out}
	deploy.Dir, deploy.Stdout, deploy.Stderr = p.Dir, t.Output(), t.Output()
	if err := deploy.Start(); err != nil {
		t.Fatal(err)
	}
	p.AwaitRun("1")
	nodes[2].Cut()
	release()
	if err := deploy.Wait(); err != nil {
		t.Error(err)
	}
}
