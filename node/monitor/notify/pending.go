package notify

import (
	"crypto/rand"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

// markDone may be called more than once.
func (c Change) markDone() {
	if c.onDone != nil {
		c.onDone()
	}
}

// recordAndSend records a change as an event, which is pending until its message is done with. previous is the time of the finding's last
// event. The caller holds w.mu.
func (w *Watcher) recordAndSend(c Change, previous time.Time) {
	e := api.Event{ID: rand.Text()[:16], Kind: api.EventResolved, App: c.Finding.App, Text: c.Text, Finding: c.Finding.Key()}
	if time.Now().Before(previous) { // keep the order if a peer's clock is ahead
		e.Time = previous.Add(time.Millisecond)
	}
	if c.Event == eventStarted {
		e.Kind, e.Severity, e.Nodes = api.EventFinding, c.Finding.Severity, c.Finding.Nodes
	}
	target, err := w.webhook.target()
	hasWebhook := target != "" || err != nil
	if !hasWebhook || c.Finding.Code == findings.NotifyFailing.Code {
		w.opts.Events.Record(e)
		return
	}
	e.Code = api.EventPending
	w.opts.Events.Record(e)
	w.sendPending(c, e)
}

// sendPending queues the message of a pending event. The caller holds w.mu.
func (w *Watcher) sendPending(c Change, e api.Event) {
	c.onDone = func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.opts.Events.ClearPending(e)
		delete(w.queued, e.ID)
	}
	if !w.webhook.enqueue(c) {
		w.opts.Events.ClearPending(e)
		return
	}
	w.queued[e.ID] = true
}

// listAbandoned returns the pending events that this server must take over: those of its previous process and, if it is the first, those
// of servers that are down. A server that runs retries by itself. The caller holds w.mu.
func (w *Watcher) listAbandoned(recorded []api.Event, isFirst bool) (abandoned []api.Event) {
	view := w.opts.Cluster
	members := view.Members()
	for _, e := range recorded {
		if e.Code != api.EventPending || w.queued[e.ID] {
			continue
		}
		sender, isMember := members[e.Node]
		isDown := !isMember || !sender.Status.Up()
		if e.Node == view.Node || (isFirst && isDown) {
			abandoned = append(abandoned, e)
		}
	}
	return abandoned
}

// sendAbandoned sends the messages that a stopped node has recorded, but not delivered. The caller holds w.mu.
func (w *Watcher) sendAbandoned(recorded []api.Event, status api.Status, isFirst bool) {
	abandoned, last := w.listAbandoned(recorded, isFirst), findLastEvents(recorded)
	for _, e := range abandoned {
		isLast := func(other api.Event) bool { return other.ID == last[e.Finding].ID }
		switch {
		case isInMinority(status) && api.ParseKey(e.Finding).Code != api.FindingMajority: // the other side sends it
		case !slices.ContainsFunc(abandoned, isLast): // it would arrive after a later message about its finding
			w.opts.Events.ClearPending(e)
		default:
			c := restoreChange(e, recorded, status)
			c.Cluster = w.opts.Cluster.State().ID
			w.sendPending(c, e)
		}
	}
}

// restoreChange makes the message of an event. An end has the finding as it was at its start, because receivers may route by severity.
func restoreChange(e api.Event, recorded []api.Event, status api.Status) Change {
	c := Change{Event: eventStarted, Text: e.Text, Finding: parseFinding(e)}
	if e.Kind == api.EventResolved {
		c.Event = eventResolved
		for _, start := range recorded {
			if start.Finding == e.Finding && start.Kind == api.EventFinding && !start.Time.After(e.Time) {
				c.Finding = parseFinding(start)
			}
		}
		return c
	}
	i := slices.IndexFunc(status.Warnings, func(w api.Warning) bool { return w.Key() == e.Finding })
	if i >= 0 {
		c.Finding.Remedy = status.Warnings[i].Remedy // an event has none
	}
	return c
}
