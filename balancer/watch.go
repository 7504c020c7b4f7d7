package balancer

import "time"

// Changed returns a channel that is closed at the next change: a worker became ready, took a connection or finished one, or a peer
// became ready or was heard again. It is for watchers, such as a drain; clients wait with Next.
func (p *Picker) Changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return p.changed
}

func (p *Picker) wake() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.notify()
}

// notify wakes the watchers of Changed, and the clients whose turn it may be. The lock is held.
func (p *Picker) notify() {
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
	p.queue.wakeAll()
}

// HoldsRequestsFrom reports whether a request that came before t still waits for a busy worker.
func (p *Picker) HoldsRequestsFrom(t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	oldest := p.queue.line.first
	return oldest != nil && oldest.held && oldest.Came.Before(t)
}
