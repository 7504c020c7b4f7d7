package supervisor

import (
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"meshnode/node/host/rights"
)

// Server serves the connections of a listener until it is closed.
type Server interface {
	Serve(l net.Listener) error
	Close() error
}

// Embedded returns the server of a worker that needs no process. It must read files with the rights of user.
//
// Such a worker has a slot and a private port like any other, so rollouts, drains, health checks and the data path
// treat it alike. Its PID is 0. The keeper does not know it: the node's next process starts it again.
type Embedded func(user *rights.User) (Server, error)

// embed starts the worker within this process.
func (p *process) embed(s *slot) error {
	server, err := p.spec.Account.Embedded(p.User)
	if err != nil {
		return err
	}
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	lc.KeepAlive = -1
	l, err := lc.Listen(context.Background(), "tcp4", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("open the worker's private port: %w", err)
	}
	p.Addr, p.started = l.Addr().String(), time.Now()
	p.life.reaped = true // there is no process to send a signal to
	s.logs.SetPolicy(p.spec.Logs)
	s.sup.wg.Go(func() { p.serveEmbedded(s, server, l) })
	return nil
}

// serveEmbedded is watch for an embedded worker.
func (p *process) serveEmbedded(s *slot, server Server, l net.Listener) {
	defer s.alive.track(p)()
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	var side sync.WaitGroup
	defer side.Wait()
	dead := make(chan struct{})
	defer close(dead)
	side.Go(p.opens)
	if p.checked() {
		side.Go(func() { p.mindHealth(dead) })
	}
	select {
	case <-s.sup.frozen:
		return // the server finishes its connections, and ends with this process
	case p.end.err = <-served:
	case <-p.life.killed:
		if why := p.lastFailure(); why != "" && !p.record().Retiring {
			p.end.err = fmt.Errorf("its health check does not pass (%s)", why)
		}
	}
	p.unroute()
	_ = server.Close() // only closing the listener can fail, and then it is closed already
	p.life.over.Store(true)
	p.place.router.Ended(p.Worker)
	close(p.done)
	select {
	case s.exits <- p:
	case <-s.sup.frozen:
	}
}

// Runs reports whether the slot has a worker, in a process of its own or embedded.
func (s Status) Runs() bool {
	return s.PID > 0 || s.State == StateReady || s.State == StateDraining
}
