package address

import (
	"fmt"
	"net/netip"
	"time"
)

// checkEligible fails if this server cannot hold any floating address. It must then stay out of elections, which it would only delay.
func (m *Manager) checkEligible() error {
	if ip, _ := netip.ParseAddr(m.opts.AppBind); m.opts.AppBind != "" && !ip.IsUnspecified() {
		return fixableError{"apps listen only on the address of -app-bind", "start the node without -app-bind"}
	}
	return m.opts.CheckPrivileges()
}

func (m *Manager) refreshInterfaces(now time.Time) {
	var all []InterfaceAddress
	serverErr := m.checkEligible()
	if serverErr == nil {
		all, serverErr = m.kernel.listAddresses()
	}
	for _, f := range m.addrs {
		if now.Before(f.retryAt) {
			continue
		}
		l, err := link{}, serverErr
		if err == nil {
			l, err = f.findLink(&m.kernel, all)
		}
		if err == nil {
			err = f.ensureSocket(l, all, m.tag)
		}
		if m.setProblem(f, err); err == nil {
			f.rx.addSample(l.rxPackets, now)
			m.dropped.Add(f.socket.readDropCount())
		}
	}
}

func (m *Manager) setProblem(f *floatingIP, err error) {
	if err != nil {
		if f.problem == nil || f.problem.Error() != err.Error() {
			m.log.Warn("this server cannot hold a floating address", "addr", f.IP, "err", err)
		}
		f.leaveElection()
	}
	f.problem = err
}

// dispatchMessages feeds queued packets to the elections and returns the active ones. Packets queued during a process pause are dropped.
func (m *Manager) dispatchMessages(now time.Time) (active []*floatingIP, elections []*election) {
	paused := now.Sub(m.lastStep) > messageTTL
	m.lastStep = now
	for _, f := range m.addrs {
		if f.socket == nil {
			continue
		}
		messages := f.socket.readMessages(f.election.role == owner)
		if paused {
			messages = nil
			f.election.resetProbes()
		}
		for _, msg := range messages {
			if !f.election.handleMessage(msg, now) {
				m.dropped.Add(1)
			}
		}
		active, elections = append(active, f), append(elections, &f.election)
	}
	return active, elections
}

// step advances the owner election of every floating address by one tick and applies the results. reach describes the apps that this server
// cannot serve (nil until measured); elections favour the server with the lowest resulting penalty.
func (m *Manager) step(now time.Time) {
	renewDue := now.Sub(m.lastRenewal) >= renewInterval
	if renewDue {
		m.lastRenewal = now
		m.refreshInterfaces(now)
	}
	active, elections := m.dispatchMessages(now)
	reach := m.reach.Load()
	if reach == nil || m.warmUpEnd.IsZero() {
		m.warmUpEnd = now.Add(warmUp)
	}
	if reach != nil {
		m.penalty = reach.toPenalty()
	}
	preferred := spreadAddresses(elections, m.penalty, now)
	results := make([]actions, len(active))
	safeUntil := make([]time.Time, len(active)) // no other server can take the address before this time
	var due []*floatingIP
	for i, f := range active {
		prevRole, prevSent := f.election.role, f.election.ownership.lastSent
		safeUntil[i] = now.Add(max(messageTTL, f.election.ownership.renewedAt.Add(heartbeatTimeout).Sub(now)))
		results[i] = f.election.step(stepInput{now: now, renewDue: renewDue, present: f.present, carrier: f.link.carrier,
			isolated: now.Before(f.rx.isolatedUntil), eligible: reach != nil, leaving: m.leaving.Load(),
			preferred: preferred[i], warmedUp: now.After(m.warmUpEnd), penalty: m.penalty})
		if prevSent != kindYielding && f.election.ownership.lastSent == kindYielding {
			m.log.Warn("handing a floating address to a server that can serve more", "addr", f.IP, "count", reach.Unserved)
		}
		if results[i].renew {
			due = append(due, f)
			m.logRenewal(f, prevRole)
		}
	}
	m.renewAddresses(due, addrLifetime)
	renewed := time.Now()
	for i, f := range active {
		switch {
		case f.socket == nil: // the kernel rejected the address
		case results[i].renew && renewed.After(safeUntil[i]):
			m.releaseAddress(f, "this process was paused while it renewed the address")
		default:
			m.applyActions(f, results[i])
		}
	}
}

func (m *Manager) logRenewal(f *floatingIP, prevRole role) {
	switch {
	case prevRole != owner && f.present:
		m.log.Info("floating address kept", "addr", f.IP)
	case prevRole != owner:
		if m.takeovers.Add(1); m.opts.OnTakeover != nil {
			m.opts.OnTakeover(f.IP.String())
		}
		m.log.Info("floating address taken", "addr", f.IP)
	case !f.present:
		m.log.Warn("another program removed a floating address; adding it again", "addr", f.IP)
	}
}

func (m *Manager) renewAddresses(due []*floatingIP, ttl time.Duration) {
	for _, f := range due {
		if f.listedFirst || (f.prefixChanged && f.present) { // re-add it: outgoing connections use the first address, and old routes linger
			f.listedFirst, f.prefixChanged = false, false
			if err := m.kernel.removeAddress(f.IP, f.link.index); err != nil {
				m.log.Warn("a floating address may be the source of outgoing connections", "addr", f.IP, "err", err)
			}
		}
	}
	for i, err := range m.kernel.renewAddresses(due, ttl) {
		f := due[i]
		if err == nil &&
			f.offSubnet &&
			f.Bits > 0 &&
			f.Bits < f.IP.BitLen() {
			// Another route may work. If not, refreshInterfaces notices and status shows a warning.
			_ = m.kernel.renewRoute(netip.PrefixFrom(f.IP, f.Bits), f.link.index, ttl)
		}
		if err != nil {
			f.retryAt = time.Now().Add(rejectBackoff)
			m.setProblem(f, fmt.Errorf("add it to %s: %w", f.link.name, err))
		}
	}
}

func (m *Manager) releaseAddress(f *floatingIP, reason string) {
	if f.election.role == owner {
		m.applyActions(f, f.election.releaseOwnership(reason, time.Now()))
	}
}

func (m *Manager) applyActions(f *floatingIP, a actions) {
	if a.removeReason != "" {
		// Send the resets while the address is still assigned. The deadline keeps other addresses from missing their renewal.
		if err := resetConnections(f.IP, openStates, m.lastStep.Add(messageTTL)); err != nil {
			m.log.Warn("connections to a floating address are left to time out", "addr", f.IP, "err", err)
		}
		if err := m.kernel.removeAddress(f.IP, f.link.index); err != nil {
			m.log.Warn("cannot remove a floating address", "addr", f.IP, "err", err)
		}
		if err := resetConnections(f.IP, closedStates, m.lastStep.Add(renewInterval)); err != nil { // needs Linux 6.0
			m.log.Debug("closed connections to a floating address are left to time out", "addr", f.IP, "err", err)
		}
		m.log.Info("floating address released", "addr", f.IP, "reason", a.removeReason)
	}
	for _, k := range a.send {
		if f.socket.send(k, m.penalty) != nil {
			m.dropped.Add(1)
			f.election.resetProbes() // a probe that was not sent proves nothing
		}
	}
}
