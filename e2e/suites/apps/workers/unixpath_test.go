package workers

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

func newPathClient(t *testing.T, path string, isKept bool) *http.Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}
	return client(t, dial, false, isKept)
}

// The app has no handler for the stop signal, so a request that is open at that moment would be lost.
func TestReloadFinishesRequestsOnAUnixPath(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	path := filepath.Join(lab.AppDir(t), "app.sock")
	app := fixture.Script(t, "web.js", `
		const answer = JSON.stringify({ worker: String(process.pid) });
		require('http').createServer((req, res) => setTimeout(() => res.end(answer), 500)).listen(process.env.AT);`)
	n.Must("start", "-i", "2", "-env", "AT="+path, app)
	startLoad := func(isKept bool) *lab.Load {
		return lab.StartLoad(20, []*http.Client{newPathClient(t, path, isKept)}, []string{"http://app/"})
	}
	reloaded(t, n, "web", map[string]*lab.Load{"new connections": startLoad(false), "kept connections": startLoad(true)})
}

// The answer ends only at the stop signal, so it outlasts whatever the node waits for before that.
func TestWorkerThatStopsFirstMayFinishRequestsOnAUnixPath(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n := lab.New(t, 1).Cluster()[0]
	path := filepath.Join(lab.AppDir(t), "app.sock")
	app := fixture.Script(t, "web.js", `
		require('http').createServer((req, res) => {
			res.write('{}');
			process.on('SIGTERM', () => res.end('the end', () => process.exit()));
		}).listen(process.env.AT);`)
	n.Must("start", "-i", "1", "-order", "stop-first", "-env", "AT="+path, app)
	_, readRest, err := lab.Slow(newPathClient(t, path, false), "http://app/")
	if err != nil {
		t.Fatal(err)
	}
	n.Must("reload", "web")
	if err := readRest(); err != nil {
		t.Error(err)
	}
}
