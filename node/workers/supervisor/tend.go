package supervisor

import (
	"errors"
	"fmt"
	"syscall"

	"meshnode/node/workers/supervisor/nodeipc"

	"golang.org/x/sys/unix"
)

// Signal sends a signal, such as "SIGUSR2", to the worker that serves in every slot of an app, "" = of all apps. It goes to the worker's own
// process. A worker that is ending is left alone.
func (s *Supervisor) Signal(app, name string) error {
	sig := unix.SignalNum(name)
	if sig == 0 {
		return fmt.Errorf("there is no signal %q", name)
	}
	var errs []error
	for _, p := range s.listServingWorkers() {
		if app != "" && p.App != app {
			continue
		}
		if err := p.signalApp(sig); err != nil && !errors.Is(err, syscall.ESRCH) {
			errs = append(errs, fmt.Errorf("send %s to %s: %w", name, p.ID, err))
		}
	}
	return errors.Join(errs...)
}

// ResetRestarts counts the restarts of an app's workers from 0, "" = of all apps.
func (s *Supervisor) ResetRestarts(app string) {
	s.mu.Lock()
	var all []*slot
	for name, slots := range s.slots {
		for _, sl := range slots {
			if app == "" || name == app {
				all = append(all, sl)
			}
		}
	}
	s.mu.Unlock()
	for _, sl := range all {
		reset := awaitedEvent{resetRestartsCommand{}, make(chan struct{})}
		sl.tell(reset)
		select {
		case <-reset.handled:
		case <-sl.ended:
		}
	}
}

// ReadFacts returns what the serving worker of a slot has reported. mayReport is false for a program without the preload.
func (s *Supervisor) ReadFacts(app string, index int) (facts nodeipc.Facts, mayReport bool) {
	sl := s.findSlot(app, index)
	if sl == nil {
		return facts, false
	}
	p := sl.serving.Load()
	if p == nil || p.Channel == nil {
		return facts, false
	}
	return p.Channel.Facts(), p.Channel.Preloaded()
}

// RestartFor stops the serving worker of a slot and starts it again, to prepare for another release. It does so once for each release.
func (s *Supervisor) RestartFor(app string, index int, release uint64) {
	sl := s.findSlot(app, index)
	if sl != nil {
		sl.tell(restartForCommand{release})
	}
}
