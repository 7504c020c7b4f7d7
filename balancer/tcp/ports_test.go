package tcp

import (
	"testing"
	"time"
)

// An app is stopped while clients wait for a worker, and is started again at once.
func TestPortIsFreeAfterUnlistenWhileClientsWait(t *testing.T) {
	b := newBench(t)
	n := b.node("a", Options{})
	first, second := n.connect(), n.connect()
	n.await("the first client is accepted", func() bool { return n.srv.Stats().Accepted > 0 })
	n.srv.Listeners.Unlisten(app, "")
	if _, err := n.srv.Listeners.Listen(app, key, "tcp", n.addr); err != nil {
		t.Fatal(err)
	}
	n.workers(b.passing("w1", accepts, saying("w1")))
	if got := ask(t, first, "x") + " " + ask(t, second, "y"); got != "w1:x w1:y" {
		t.Errorf("the waiting clients got %q", got)
	}
}

// The hand-over must wait for an accepted client: the successor cannot get it from the backlog, and this process exits once the hand-over
// has returned and no connection is being relayed.
func TestLetGoWaitsForAnAcceptedClient(t *testing.T) {
	b := newBench(t)
	n := b.node("a", Options{})
	client, l := n.connect(), n.srv.Listeners.findListener(app, key)
	n.await("the client is accepted", func() bool { return n.srv.Stats().Accepted > 0 })
	returned := make(chan struct{})
	go func() {
		n.srv.LetGo()
		close(returned)
	}()
	<-l.halt
	select {
	case <-returned:
		t.Error("LetGo has returned while a client waits for a worker")
	case <-time.After(100 * time.Millisecond): // the call must still block
	}
	n.workers(b.passing("w1", accepts, saying("w1")))
	if got := ask(t, client, "x"); got != "w1:x" {
		t.Errorf("got %q", got)
	}
	<-returned
}

// The keeper (the parent process) kills a node that takes 20 s to hand over, which drops all connections that the node relays.
func TestLetGoDoesNotWaitLongForAStartingWorker(t *testing.T) {
	if testing.Short() {
		t.Skip("takes 5 s")
	}
	b := newBench(t)
	n := b.node("a", Options{Coming: func(string) bool { return true }})
	n.connect()
	n.await("the client is accepted", func() bool { return n.srv.Stats().Accepted > 0 })
	returned := make(chan struct{})
	go func() {
		n.srv.LetGo()
		close(returned)
	}()
	select {
	case <-returned:
	case <-time.After(15 * time.Second):
		t.Error("LetGo still waits")
	}
}
