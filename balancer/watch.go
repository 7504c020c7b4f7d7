package balancer

import "time"

// Changed returns a channel that is closed at the next change: a worker becomes ready, accepts or finishes a connection, or a peer becomes
// ready or reachable. It is meant for watchers such as a drain; clients wait with Next.
func (p *Picker) Changed() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	return p.changed
}

func (p *Picker) wakeWaiters() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wakeWaitersLocked()
}

// wakeWaitersLocked wakes the watchers of Changed and the queued clients that may proceed. p.mu must be held.
func (p *Picker) wakeWaitersLocked() {
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
	p.queue.wakeApart()
	p.wakeNext()
}

// HasQueuedBefore reports whether a request that arrived before t still waits for a busy worker (gated), not for a configured limit.
func (p *Picker) HasQueuedBefore(t time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for q := range p.listQueues {
		oldest := q.line.first
		if oldest != nil &&
			oldest.gated &&
			oldest.ArrivedAt.Before(t) &&
			q.key.targets.confined == "" {
			return true
		}
	}
	return false
}
