package process

import (
	"net"
	"sync"

	"golang.org/x/sys/unix"
)

// Server serves the connections of a listener until it is closed.
type Server interface {
	Serve(l net.Listener) error
	Close() error
}

type runningServer struct {
	server   Server
	failed   chan error
	stopped  chan struct{}
	stopOnce sync.Once
}

// Serve runs a server inside the node. After a handover to a new node process, it finishes its connections and ends with the old one.
func Serve(server Server, l net.Listener) Process {
	s := &runningServer{server: server, failed: make(chan error, 1), stopped: make(chan struct{})}
	go func() { s.failed <- server.Serve(l) }()
	return s
}

func (s *runningServer) Wait(handOver <-chan struct{}, onExit func()) (exit Exit, ended bool) {
	select {
	case <-handOver:
		return exit, false
	case exit.Err = <-s.failed:
	case <-s.stopped:
		exit.WasKilled = true
	}
	onExit()
	_ = s.server.Close() // only closing the listener can fail, and then it is closed already
	return exit, true
}

func (s *runningServer) Kill()                    { s.stopOnce.Do(func() { close(s.stopped) }) }
func (s *runningServer) Stop(unix.Signal)         { s.Kill() }
func (s *runningServer) Signal(unix.Signal) error { return unix.ESRCH }
func (s *runningServer) MeasureMemory() uint64    { return 0 }
