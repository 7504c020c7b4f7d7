package proxy

import "testing"

// An app is stopped while clients wait for a worker, and is started again at once.
func TestPortIsFreeAfterUnlistenWhileClientsWait(t *testing.T) {
	b := newBench(t)
	n := b.node("a", Options{})
	first, second := n.connect(), n.connect()
	n.await("the first client is accepted", func() bool { return n.srv.Stats().Accepted > 0 })
	n.srv.Unlisten(app, "")
	if _, err := n.srv.Listen(app, key, "tcp", n.addr); err != nil {
		t.Fatal(err)
	}
	n.workers(b.passing("w1", accepts, saying("w1")))
	if got := ask(t, first, "x") + " " + ask(t, second, "y"); got != "w1:x w1:y" {
		t.Errorf("the waiting clients got %q", got)
	}
}
