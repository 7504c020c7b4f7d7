package join

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"meshnode/node/cluster/advertise"
	"meshnode/node/portable/api"
)

// restartTimeout is longer than the keeper (the parent process) waits for a new node process.
const restartTimeout = 30 * time.Second

// maxObservedAddrs exceeds the number of servers in any cluster.
const maxObservedAddrs = 1024

// contacts holds the local and peer addresses learned from the hello requests that servers exchange.
type contacts struct {
	monitor      *advertise.Monitor // corrects the advertised address; nil if a setting fixes the address
	mayBootstrap bool               // this new server creates the cluster if the first join address turns out to be its own

	mu   sync.Mutex            // guards seen
	seen map[string]netip.Addr // by server name: the last remote address that differed from the advertised one
}

// errAddressUnstable keeps a server from joining with an address that is missing or about to change.
var errAddressUnstable = errors.New("this server's own address is missing, or about to change")

func (j *Joiner) initAdvertisedAddress(isMember bool) error {
	c, err := j.dir.chooseAddress(j.opts.Settings, j.Cluster.Mux.Addr(), isMember)
	if err != nil {
		return err
	}
	j.Addr = c.addr.String()
	_ = j.dir.storeAddress(j.Addr, j.opts.Settings) // a full disk must not prevent the start
	if c.automatic {
		j.contacts.monitor = advertise.New(advertise.Options{Current: c.addr.Addr(), Host: c.host, IsAlone: j.isAlone, Logger: j.log,
			Change: func(ctx context.Context, to netip.Addr) error {
				return j.changeAddress(ctx, netip.AddrPortFrom(to, c.addr.Port()))
			}})
	}
	return nil
}

func (j *Joiner) isAlone() bool {
	return len(j.Cluster.Store.Servers()) <= 1 && j.Cluster.CountAlive() <= 1
}

// LacksAddress reports whether the advertised address is missing from this server's interfaces.
func (j *Joiner) LacksAddress() bool {
	return j.contacts.monitor != nil && j.contacts.monitor.IsMissing()
}

func (j *Joiner) changeAddress(ctx context.Context, to netip.AddrPort) error {
	err := j.dir.storeAddress(to.String(), j.opts.Settings)
	if err == nil {
		err = j.restartNode(ctx)
	}
	if err != nil && ctx.Err() == nil {
		return errors.Join(err, j.dir.storeAddress(j.Addr, j.opts.Settings))
	}
	return nil
}

// restartNode requests a new node process and blocks. It returns nil once this process is shutting down.
func (j *Joiner) restartNode(ctx context.Context) error {
	if err := j.opts.Restart(); err != nil {
		return fmt.Errorf("restart the node: %w", err)
	}
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(restartTimeout):
		return errors.New("the new node process did not start; see its messages above")
	}
}

// recordHello records the endpoints of a hello connection, and reports whether this server's address may be given to the peer.
func (j *Joiner) recordHello(peer api.Hello, ends endpoints, dialed bool) bool {
	advertised := ends.remote == parseIP(peer.Addr)
	if !advertised && ends.remote.IsGlobalUnicast() {
		j.contacts.addObservedAddr(peer.Node, ends.remote)
	}
	return j.contacts.monitor == nil || j.contacts.monitor.RecordContact(advertise.Contact{Local: ends.local, Direct: dialed && advertised})
}

type endpoints struct{ local, remote netip.Addr }

func (c *contacts) addObservedAddr(node string, ip netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil || len(c.seen) >= maxObservedAddrs {
		c.seen = make(map[string]netip.Addr) // the next round of hellos refills the map
	}
	c.seen[node] = ip
}

// ObservedAddr returns an address at which a server was seen but which it does not advertise, or the zero value.
func (j *Joiner) ObservedAddr(node string) netip.Addr {
	j.contacts.mu.Lock()
	defer j.contacts.mu.Unlock()
	return j.contacts.seen[node]
}

// handleOwnSeed is called when the first join address resolves to this server, which may not have been true at startup. The server then
// creates the cluster and advertises that address, provided that every "ip:port" in resolved is its own (ownForms).
func (j *Joiner) handleOwnSeed(ctx context.Context, resolved []string) {
	includesOthers := slices.ContainsFunc(resolved, func(addr string) bool { return !ownForms(addr, []string{addr}, j.opts.Settings) })
	switch {
	case len(resolved) == 0 || !j.isAlone():
	case j.contacts.mayBootstrap && !includesOthers && j.Cluster.State().ID == "":
		j.log.Info("the first join address is this server's own now; restarting to found the cluster", "addr", j.Join[0])
		_ = os.Remove(j.dir.Path(addressFile)) // the address was a guess; if removal fails, it is corrected after founding
		if err := j.restartNode(ctx); err != nil {
			j.log.Warn("the cluster was not founded", "err", err)
		}
	case j.contacts.monitor != nil && !includesOthers:
		seed := resolved[max(0, slices.Index(resolved, j.Addr))]
		if ip := parseIP(seed); !ip.IsLoopback() {
			j.contacts.monitor.RecordContact(advertise.Contact{Local: ip})
		}
	}
}
