package advertise

import (
	"cmp"
	"net/netip"
	"time"
)

// How long a server keeps an address that seems wrong.
const (
	shortWait = 5 * time.Second  // outlasts a network restart
	longWait  = 20 * time.Second // several rounds of hello requests between peers
	aloneWait = time.Minute      // a single server's address is not needed yet, and its tunnel may be slow to come up
)

// Contact is a connection with another server of the cluster.
type Contact struct {
	Local  netip.Addr // Local is this server's end.
	Direct bool       // Direct means that this server dialed the peer's advertised address.
}

// evidence collects the observations that show whether the advertised address (current) is right.
type evidence struct {
	current      netip.Addr
	host         Host      // this server's interface addresses
	missingSince time.Time // when the host lost the address; zero while the address is present
	confirmed    bool      // a contact has used the address as its local end
	// mismatch is the latest contact whose local end was not current. A contact that uses current clears it.
	mismatch                    Contact
	firstMismatch, lastMismatch time.Time
}

func (e *evidence) setHost(h Host, now time.Time) {
	e.host = h
	if has := h.Has(e.current); has != e.missingSince.IsZero() {
		e.missingSince, e.mismatch = now, Contact{}
		if has {
			e.missingSince = time.Time{}
		}
	}
}

func (e *evidence) addContact(c Contact, now time.Time) {
	switch {
	case e.missingSince.IsZero() && (c.Local == e.current || e.host.findStable(c.Local) == e.current):
		e.confirmed, e.mismatch = true, Contact{}
	case e.mismatch.Direct && !c.Direct: // an indirect contact is weaker evidence
	case e.mismatch.Direct && now.Sub(e.lastMismatch) < longWait: // a longer gap means that the peer was down and could not dial us
		e.mismatch, e.lastMismatch = c, now
	default:
		e.mismatch, e.firstMismatch, e.lastMismatch = c, now, now
	}
}

// findCorrection returns the address to switch to, if any, and the earliest time to switch. alone means a single-server cluster. A
// last-resort address is down, expiring or on a container bridge; any other is good. findStable avoids expiring and floating addresses.
func (e *evidence) findCorrection(alone bool) (netip.Addr, time.Time) {
	observed := e.host.findStable(e.mismatch.Local)
	if !e.missingSince.IsZero() {
		return e.findReplacement(observed, alone)
	}
	currentAddr, _ := e.host.findByIP(e.current)
	switch unproven := alone && !e.confirmed; {
	case observed.IsValid() &&
		(unproven || (e.mismatch.Direct && e.lastMismatch.Sub(e.firstMismatch) >= longWait)):
		return observed, time.Time{}
	case unproven && (currentAddr.isLastResort() || e.current.IsLoopback()):
		return e.host.findGood(), time.Time{}
	}
	return netip.Addr{}, time.Time{}
}

func (e *evidence) findReplacement(observed netip.Addr, alone bool) (netip.Addr, time.Time) {
	neighbour := e.host.findGoodInSubnet(e.current)
	switch {
	case observed.IsValid() && alone:
		return observed, time.Time{}
	case observed.IsValid() && e.mismatch.Direct:
		return observed, e.missingSince.Add(shortWait)
	case neighbour.IsValid():
		return neighbour, e.missingSince.Add(shortWait)
	case e.mismatch.Local.IsLoopback(): // several nodes on one machine
		return cmp.Or(e.host.findGood(), e.mismatch.Local), e.missingSince.Add(longWait)
	case alone:
		return e.host.findGood(), e.missingSince.Add(aloneWait)
	}
	return observed, e.missingSince.Add(longWait)
}
