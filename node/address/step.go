package address

import (
	"fmt"
	"net/netip"
	"time"
)

// unfit returns why this server can hold no address at all. Such a server must not bid: it would delay the others.
func (m *Manager) unfit() error {
	if ip, _ := netip.ParseAddr(m.o.AppBind); m.o.AppBind != "" && !ip.IsUnspecified() {
		return obstacle{"apps listen only on the address of -app-bind", "start the node without -app-bind"}
	}
	return m.o.Privileged()
}

// inspect reads the state of the interfaces from the kernel.
func (m *Manager) inspect(now time.Time) {
	var all []assigned
	common := m.unfit()
	if common == nil {
		all, common = m.kernel.addresses()
	}
	for _, f := range m.all {
		if now.Before(f.retryAt) {
			continue
		}
		l, err := link{}, common
		if err == nil {
			l, err = f.locate(&m.kernel, all)
		}
		if err == nil {
			err = f.attach(l, all, m.tag)
		}
		if m.setProblem(f, err); err == nil {
			f.reception.note(l.received, now)
			m.dropped.Add(f.socket.dropped())
		}
	}
}

func (m *Manager) setProblem(f *floating, err error) {
	if err != nil {
		if f.problem == nil || f.problem.Error() != err.Error() {
			m.log.Warn("this server cannot hold a floating address", "addr", f.IP, "err", err)
		}
		f.detach()
	}
	f.problem = err
}

// listen passes the queued packets to the elections, and returns the addresses for which this server takes part.
func (m *Manager) listen(now time.Time) (active []*floating, elections []*election) {
	paused := now.Sub(m.stepped) > fresh
	m.stepped = now
	for _, f := range m.all {
		if f.socket == nil {
			continue
		}
		messages := f.socket.receive(f.election.role == owner)
		if paused {
			messages = nil
			f.election.restart()
		}
		for _, heard := range messages {
			if !f.election.hear(heard, now) {
				m.dropped.Add(1)
			}
		}
		active, elections = append(active, f), append(elections, &f.election)
	}
	return active, elections
}

func (m *Manager) step(now time.Time) {
	beat := now.Sub(m.lastBeat) >= interval
	if beat {
		m.lastBeat = now
		m.inspect(now)
	}
	active, elections := m.listen(now)
	reach := m.reach.Load()
	if reach == nil || m.warmAt.IsZero() {
		m.warmAt = now.Add(warmUp)
	}
	if reach != nil {
		m.handicap = reach.handicap()
	}
	preferred := spread(elections, m.handicap, now)
	decided := make([]actions, len(active))
	safeUntil := make([]time.Time, len(active)) // no other server can take the address before
	var due []*floating
	for i, f := range active {
		before, sent := f.election.role, f.election.tenure.sent
		safeUntil[i] = now.Add(max(fresh, f.election.tenure.renewed.Add(silence).Sub(now)))
		decided[i] = f.election.step(facts{now: now, beat: beat, present: f.present, carrier: f.link.carrier,
			isolated: now.Before(f.reception.isolatedUntil), eligible: reach != nil, leaving: m.leaving.Load(),
			preferred: preferred[i], warm: now.After(m.warmAt), handicap: m.handicap})
		if sent != kindYielding && f.election.tenure.sent == kindYielding {
			m.log.Warn("handing a floating address to a server that can serve more", "addr", f.IP, "count", reach.Unserved)
		}
		if decided[i].renew {
			due = append(due, f)
			m.logRenewal(f, before)
		}
	}
	m.renew(due, lifetime)
	renewed := time.Now()
	for i, f := range active {
		switch {
		case f.socket == nil: // the kernel has refused the address
		case decided[i].renew && renewed.After(safeUntil[i]):
			m.giveUp(f, "this process was paused while it renewed the address")
		default:
			m.carryOut(f, decided[i])
		}
	}
}

func (m *Manager) logRenewal(f *floating, before role) {
	switch {
	case before != owner && f.present:
		m.log.Info("floating address kept", "addr", f.IP)
	case before != owner:
		if m.takeovers.Add(1); m.o.Taken != nil {
			m.o.Taken(f.IP.String())
		}
		m.log.Info("floating address taken", "addr", f.IP)
	case !f.present:
		m.log.Warn("another program removed a floating address; adding it again", "addr", f.IP)
	}
}

func (m *Manager) renew(due []*floating, life time.Duration) {
	for _, f := range due {
		if f.ahead || f.rerouted && f.present { // added again, it is the last in the kernel's list
			f.ahead, f.rerouted = false, false
			if err := m.kernel.remove(f.IP, f.link.index); err != nil {
				m.log.Warn("a floating address may be the source of outgoing connections", "addr", f.IP, "err", err)
			}
		}
	}
	for i, err := range m.kernel.renew(due, life) {
		f := due[i]
		if err == nil && f.outside && f.Bits > 0 && f.Bits < f.IP.BitLen() {
			// The address may serve through another route. If not, the next inspection notices, and status warns.
			_ = m.kernel.renewRoute(netip.PrefixFrom(f.IP, f.Bits), f.link.index, life)
		}
		if err != nil {
			f.retryAt = time.Now().Add(refusalPause)
			m.setProblem(f, fmt.Errorf("add it to %s: %w", f.link.name, err))
		}
	}
}

func (m *Manager) giveUp(f *floating, reason string) {
	if f.election.role == owner {
		m.carryOut(f, f.election.release(reason, time.Now()))
	}
}

func (m *Manager) carryOut(f *floating, a actions) {
	if a.remove != "" {
		// The resets leave while the address is still here. The deadline protects the renewal of other addresses.
		if err := resetConnections(f.IP, openStates, m.stepped.Add(fresh)); err != nil {
			m.log.Warn("connections to a floating address are left to time out", "addr", f.IP, "err", err)
		}
		if err := m.kernel.remove(f.IP, f.link.index); err != nil {
			m.log.Warn("cannot remove a floating address", "addr", f.IP, "err", err)
		}
		if err := resetConnections(f.IP, closedStates, m.stepped.Add(interval)); err != nil { // Linux can do it from 6.0 on
			m.log.Debug("closed connections to a floating address are left to time out", "addr", f.IP, "err", err)
		}
		m.log.Info("floating address released", "addr", f.IP, "reason", a.remove)
	}
	for _, k := range a.send {
		if f.socket.send(k, m.handicap) != nil {
			m.dropped.Add(1)
			f.election.restart() // a probe that was not sent proves nothing
		}
	}
}
