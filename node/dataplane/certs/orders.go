package certs

import (
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3/acme"

	"meshnode/store"
	"meshnode/store/spec"
)

const (
	atOnce     = 4                // orders (count)
	lookEvery  = time.Hour        // how often a certificate is looked at, and the CA asked whether it wants it renewed
	orderLimit = 3 * time.Minute  // how long one order may take
	askLimit   = 20 * time.Second // how long the CA may take to say which certificates it wants renewed
	answerTime = 30 * time.Second // after which a CA is silent
)

// orders gets certificates and renews them while this server leads. What it knows can be found out again by the next leader.
type orders struct {
	t       *Terminator
	storage *storage
	known   map[string]kept
	hosts   map[string]*order
	web     *http.Client
	account string // and the CA: with another one all is tried anew
	outage  outage

	checkRecordsAt time.Time
}

// order is how it stands with one host.
type order struct {
	host   string
	tries  tries            // in vain
	have   kept             // the certificate that there is
	next   time.Time        // when to look again
	waits  bool             // for the end of an outage, and not for next
	tried  time.Time        // when the last order began
	advice acme.RenewalInfo // what the CA says of the certificate (ARI, RFC 9773)
}

// keepOrders is the leader's task: every host of an app whose certificates come by themselves has one.
func (t *Terminator) keepOrders(ctx context.Context, s *store.Store) {
	if t.vault.keys == nil || !t.ready(ctx) {
		return
	}
	o := t.orders()
	defer o.web.CloseIdleConnections()
	for changes := s.Watch(ctx); pause(ctx, changes, o.round(ctx, s.State())); {
	}
}

func (t *Terminator) orders() *orders {
	return &orders{t: t, storage: &storage{vault: &t.vault}, hosts: make(map[string]*order), web: t.browser()}
}

// round does what is due, and returns when to look again.
func (o *orders) round(ctx context.Context, c *spec.Cluster) time.Duration {
	o.known, _ = o.t.read(c)
	ca, account := o.caOf(c)
	if account != o.account {
		o.account, o.outage, o.hosts = account, outage{}, make(map[string]*order)
	}
	now, next := time.Now(), time.Now().Add(lookEvery)
	var due []*order
	wanted := hostsOf(c)
	o.prune(ctx, wanted, now)
	ca.withdrawAll(ctx)
	maps.DeleteFunc(o.hosts, func(host string, _ *order) bool { return wanted[host] == 0 })
	for host, asked := range wanted {
		h, have, asked := o.hosts[host], o.have(c, host), fmt.Sprintf("%d %s", asked, account)
		switch {
		case h == nil:
			h = &order{host: host, have: have, tries: o.t.triesOf(c, host)}
			o.hosts[host] = h
			o.resume(ctx, h, asked, now)
		case h.tries.Asked != asked:
			o.resume(ctx, h, asked, now)
		case have.modified != h.have.modified:
			h.next, h.advice = time.Time{}, acme.RenewalInfo{}
		}
		h.have = have
		at := h.next
		if h.waits {
			at = o.outage.next
		}
		if !at.After(now) && !o.brought(host, now) {
			due = append(due, h)
		} else if at.After(now) && at.Before(next) {
			next = at
		}
	}
	if len(due) == 0 {
		return min(o.watchRecords(ctx), time.Until(next))
	}
	if err := o.t.vault.ready(ctx); err != nil {
		o.t.log.Warn("no certificate is ordered for now", "err", err)
		return taskRetry
	}
	if due = o.lookAt(ctx, ca, due); len(due) > 0 {
		o.tend(ctx, ca, due)
	}
	return 0
}

// resume goes on with a host that is new here. What has changed, the apps, the CA or the account, has it tried as soon as the CA allows.
func (o *orders) resume(ctx context.Context, h *order, asked string, now time.Time) {
	h.waits = false
	switch r := &h.tries; {
	case r.Why == "":
		h.next = r.free(now, 0)
	case r.Asked == asked && !r.Outage:
		h.next = time.Unix(r.Next, 0)
	default:
		h.next = r.free(now, 0)
		r.Next, r.Way = h.next.Unix(), ""
	}
	h.tries.Asked = asked
	o.keep(ctx, h)
}

// spread does something for each host, for some at once. Those have different places, from 0. It ends early when do returns false.
func spread(hosts []*order, do func(place int, h *order) bool) {
	var wait sync.WaitGroup
	var over atomic.Bool
	places := make(chan int, atOnce)
	for i := range atOnce {
		places <- i
	}
	for _, h := range hosts {
		place := <-places
		if over.Load() {
			break
		}
		wait.Go(func() {
			if !do(place, h) {
				over.Store(true)
			}
			places <- place
		})
	}
	wait.Wait()
}

// prune forgets ordered certificates that have expired and that no app asks for any more, or that a former CA gave, and with them why there were none.
func (o *orders) prune(ctx context.Context, wanted map[string]uint64, now time.Time) {
	c := o.t.vault.cluster.State()
	var gone []string
	for name, k := range o.known {
		if k.pair != nil && !k.imported() && now.After(k.cert.Leaf.NotAfter) && (wanted[k.names[0]] == 0 || !k.of(c) && o.have(c, k.names[0]).pair != nil) {
			gone = append(gone, path.Dir(strings.TrimPrefix(name, acmePrefix)))
		}
	}
	for name := range c.Secrets {
		host, why := strings.CutPrefix(name, failuresPrefix)
		past := false
		if !why && strings.HasPrefix(name, triesPrefix) && (wanted[path.Base(name)] == 0 || name != triesName(c, path.Base(name))) {
			past = o.t.triesAt(c, name).Full <= now.Unix() // the CA has forgotten them too
		}
		if why && wanted[host] == 0 || past {
			gone = append(gone, strings.TrimPrefix(name, acmePrefix))
		}
	}
	for _, name := range gone {
		if err := o.storage.Delete(ctx, name); err != nil && ctx.Err() == nil {
			o.t.log.Warn("a certificate that nobody asks for is still kept", "what", name, "err", err)
		}
	}
}

// hostsOf are the hosts that have their certificates by themselves, with the sum of the releases of the apps that name them. A wildcard needs the DNS hook.
func hostsOf(c *spec.Cluster) map[string]uint64 {
	found := make(map[string]uint64)
	hooked := c.Setting(spec.SettingDNSHook) != ""
	public := c.Setting(spec.SettingCA) == certmagic.LetsEncryptProductionCA
	for app := range c.Apps.Shared() {
		if !app.Web.HTTP() || app.Web.TLS != "" && app.Web.TLS != spec.TLSAuto {
			continue
		}
		for _, host := range app.Web.Hosts {
			if (hooked || !strings.HasPrefix(host, "*.")) && (!public || publicName(host)) {
				found[host] += app.Release
			}
		}
	}
	return found
}

// publicName reports whether a public CA may give a certificate for a host. It is not asked for names of private networks, nor for those that are reserved for examples and tests
// (RFC 2606), which would count as failures of this cluster.
func publicName(host string) bool {
	for _, reserved := range []string{"example.com", "example.net", "example.org", "example", "test", "invalid"} {
		if host == reserved || strings.HasSuffix(host, "."+reserved) {
			return false
		}
	}
	return strings.Contains(host, ".") && certmagic.SubjectQualifiesForPublicCert(host)
}

// have is the certificate for a host that the present CA gave.
func (o *orders) have(c *spec.Cluster, host string) kept {
	k := o.known[acmePrefix+certmagic.StorageKeys.SiteCert(issuerOf(c), host)]
	if k.pair == nil {
		return kept{}
	}
	return k
}

// brought reports whether an operator has imported a certificate that is good for the host. Shortly before its end the CA is asked: the site is not to be without one.
func (o *orders) brought(host string, now time.Time) bool {
	for _, k := range o.known {
		if k.pair != nil && k.imported() && !k.ending(now) && (slices.Contains(k.names, host) || slices.Contains(k.names, spec.Wildcard(host))) {
			return true
		}
	}
	return false
}

// lookAt returns those of the hosts whose certificate is to be ordered or renewed now. The others are looked at again later.
func (o *orders) lookAt(ctx context.Context, ca *ca, hosts []*order) []*order {
	ctx, cancel := context.WithTimeout(ctx, askLimit) // for all together: a CA that does not answer would hold up the orders of new hosts
	defer cancel()
	spread(hosts, func(place int, h *order) bool {
		if h.have.pair == nil || h.waits {
			return true
		}
		if left := time.Until(ca.renewAt(ctx, h)); left > 0 {
			h.next = time.Now().Add(min(left, lookEvery))
		}
		return true
	})
	now := time.Now()
	return slices.DeleteFunc(hosts, func(h *order) bool { return h.next.After(now) })
}

// tend orders certificates, and says when to look again. During an outage one order finds out for all whether it is over.
func (o *orders) tend(ctx context.Context, ca *ca, due []*order) {
	some := due
	if o.outage.fails > 0 {
		some = []*order{slices.MinFunc(due, func(a, b *order) int { return a.tried.Compare(b.tried) })}
	}
	var failed atomic.Pointer[error]
	spread(some, func(place int, h *order) bool {
		h.tried = time.Now()
		way, err := o.attempt(ctx, ca, h)
		if ctx.Err() != nil {
			return false
		}
		if isOutage(err) {
			failed.CompareAndSwap(nil, &err)
			return false
		}
		o.settle(ctx, h, way, err)
		return true
	})
	switch why := failed.Load(); {
	case ctx.Err() != nil:
	case why != nil:
		o.await(ctx, due, *why)
	default:
		o.outage = outage{}
	}
}

// attempt has the CA look once whether a host is this cluster's. That counts as a failure until it has turned out well, or the next leader would not know of it.
func (o *orders) attempt(ctx context.Context, ca *ca, h *order) (way string, err error) {
	full, looked := h.tries.Full, false
	a := attempt{ca: ca, host: h.host, have: h.have, way: h.way(), looking: func(over bool) {
		if looked = !over; over {
			h.tries.Full = full
			return
		}
		h.tries.Full = spent(full, time.Now())
		o.keep(ctx, h)
	}}
	err = a.order(ctx)
	if looked { // the CA counts from now on
		h.tries.Full, h.tries.Way = spent(full, time.Now()), a.way
	}
	return a.way, err
}

// settle notes what the CA has decided about a host.
func (o *orders) settle(ctx context.Context, h *order, way string, err error) {
	h.waits = false
	now, r := time.Now(), &h.tries
	if err == nil {
		h.next, *r = now.Add(lookEvery), tries{Asked: r.Asked, Way: other(way)}
		o.keep(ctx, h)
		o.t.log.Info("a certificate was given", "what", h.host)
		return
	}
	pause := o.t.refused.after(r.Fails)
	if r.Fails == 0 && r.Way != "" {
		pause = min(pause, otherWay)
	}
	if r.Fails > weary {
		pause = max(pause, weariedTry)
	}
	h.next = latest(now.Add(pause), r.free(now, reserve))
	if until, is := limited(err); !is || r.Why == "" { // the limit is not the cause
		r.Why = reasonOf(err)
	} else {
		h.next = latest(h.next, until)
	}
	r.Fails, r.Next, r.Outage = r.Fails+1, h.next.Unix(), false
	o.keep(ctx, h)
	if strings.HasPrefix(h.host, "*.") {
		o.t.log.Warn("no certificate was given; check the program of acme_dns", "what", h.host, "err", untilNext(r.Why, h.next))
		return
	}
	o.t.log.Warn("no certificate was given; see that the host's address is that of these servers, and that ports 80 and 443 are reached", "what", h.host, "err", untilNext(r.Why, h.next))
}

func latest(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// renewAt is when a certificate is to be renewed: when the CA says so, else after two thirds of its life.
func (a *ca) renewAt(ctx context.Context, h *order) time.Time {
	leaf := h.have.cert.Leaf
	if again := h.advice.RetryAfter; again == nil || time.Now().After(*again) {
		info, err := a.GetRenewalInfo(ctx, leaf)
		if err == nil && info.SameWindow(h.advice) { // the time within it is chosen at random, once
			info.SelectedTime = h.advice.SelectedTime
		}
		if err == nil {
			h.advice = info
		}
	}
	if at := h.advice.SelectedTime; !at.IsZero() && at.Before(late(leaf, 20)) {
		return at
	}
	return late(leaf, 3)
}

// late is when one part in so many of a certificate's life is left.
func late(leaf *x509.Certificate, parts time.Duration) time.Time {
	return leaf.NotAfter.Add(-leaf.NotAfter.Sub(leaf.NotBefore) / parts)
}
