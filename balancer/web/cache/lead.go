package cache

import "time"

// Limits of the requests that wait for one page. Beyond them, a request goes to a worker.
const (
	MaxWait    = 3 * time.Second
	maxWaiters = 4096
)

// Lead is the one request for a missing page that goes to a worker. It needs End.
type Lead struct {
	pages    *Pages
	key      string
	deadline time.Duration
	waiters  []func(mayWaitAgain bool)
	timer    *time.Timer // nil without waiters
}

// Join has a request wait for the page's lead, which then calls wake from any goroutine. Without a lead, it becomes that, if it may.
func (p *Pages) Join(key []byte, mayLead bool, wake func(mayWaitAgain bool)) (own *Lead, isWaiting bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	lead, now := p.leads[string(key)], p.store.now()
	switch {
	case lead == nil && mayLead:
		if p.leads == nil {
			p.leads = make(map[string]*Lead)
		}
		own = &Lead{pages: p, key: string(key), deadline: now + MaxWait}
		p.leads[own.key] = own
		return own, false
	case lead == nil || now >= lead.deadline:
		return nil, false
	case len(lead.waiters) >= maxWaiters:
		p.store.counts.refused.Add(1)
		return nil, false
	}
	if lead.timer == nil {
		lead.timer = time.AfterFunc(lead.deadline-now, func() { lead.wakeWaiters(false) })
	}
	lead.waiters = append(lead.waiters, wake)
	return nil, true
}

// End lets the waiters look for the page again. If it is still missing, mayWaitAgain has one of them lead. It does nothing for nil.
func (l *Lead) End(mayWaitAgain bool) {
	if l == nil {
		return
	}
	l.pages.mu.Lock()
	delete(l.pages.leads, l.key)
	l.pages.mu.Unlock()
	l.wakeWaiters(mayWaitAgain)
}

func (l *Lead) wakeWaiters(mayWaitAgain bool) {
	l.pages.mu.Lock()
	waiters := l.waiters
	l.waiters = nil
	if l.timer != nil {
		l.timer.Stop()
	}
	l.pages.mu.Unlock()
	for _, wake := range waiters {
		wake(mayWaitAgain)
	}
}
