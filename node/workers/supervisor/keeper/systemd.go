package keeper

import (
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// systemdNotifier sends sd_notify states from its own goroutine, so that a busy or restarting systemd cannot delay a node restart.
type systemdNotifier struct {
	states chan string
	done   chan struct{}
}

const (
	maxQueuedStates    = 16 // further states are dropped
	notifyFlushTimeout = time.Second
)

func newSystemdNotifier(send func(state string)) *systemdNotifier {
	s := &systemdNotifier{states: make(chan string, maxQueuedStates), done: make(chan struct{})}
	go func() {
		defer close(s.done)
		for state := range s.states {
			send(state)
		}
	}()
	return s
}

// queueState never blocks. It drops a watchdog ping while earlier states are still queued.
func (s *systemdNotifier) queueState(state string) {
	if state == "WATCHDOG=1" && len(s.states) > 0 {
		return
	}
	select {
	case s.states <- state:
	default:
	}
}

// close waits a limited time for the queue to drain. queueState must not be called afterwards.
func (s *systemdNotifier) close() {
	close(s.states)
	t := time.NewTimer(notifyFlushTimeout)
	defer t.Stop()
	select {
	case <-s.done:
	case <-t.C:
	}
}

func sendToSystemd(state string) {
	_, _ = daemon.SdNotify(false, state) // a no-op without systemd
}
