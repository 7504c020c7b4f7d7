package cluster

import (
	"io"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// A stopping server lets a slow download through a peer finish, although its worker is done as soon as the response is buffered.
func TestStopFinishesADownloadThroughAnotherServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	const size, chunk = 24 << 20, 128 << 10
	l := lab.New(t, 2)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "web", "-i", "1", "-path", "/", "-on-node", "h1", fixture.Script(t, "large.js", `
require('http').createServer((req, res) => res.end(req.url === '/large' ? Buffer.alloc(24 << 20) : '{}')).listen(3000)`))
	c := l.Client(true)
	c.Timeout = time.Minute
	lab.Eventually(t, 20*time.Second, func() error {
		_, err := lab.Get(c, nodes[1].URL(80, "/"))
		return err
	})
	response, err := c.Get(nodes[1].URL(80, "/large"))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	stopped := make(chan error, 1)
	go func() { stopped <- nodes[0].Stop(time.Minute) }()
	pace := time.NewTicker(20 * time.Millisecond)
	defer pace.Stop()
	for got := 0; got < size; got += chunk {
		if got == size/2 { // the buffered rest must outlast the peer's failure detection
			pace.Reset(100 * time.Millisecond)
		}
		<-pace.C
		if _, err := io.CopyN(io.Discard, response.Body, chunk); err != nil {
			t.Errorf("after %d of %d bytes: %v", got, size, err)
			break
		}
	}
	if err := <-stopped; err != nil {
		t.Error(err)
	}
}
