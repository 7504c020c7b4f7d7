package dataplane

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/proxy"
	"meshnode/node/api"
	"meshnode/node/telemetry"
	"meshnode/store/spec"
)

// moreDescriptors is what to do about too few.
const moreDescriptors = "raise its limit and start it again: LimitNOFILE= in its systemd unit (systemctl edit meshnode), elsewhere ulimit -n; or add a server"

// descriptors are how many this process may have open, and how many it has (count).
func descriptors() (limit, open uint64) {
	var r unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &r); err == nil {
		limit = r.Cur
	}
	if i, err := os.Stat("/proc/self/fd"); err == nil { // its size, in newer kernels
		open = uint64(max(i.Size(), 0))
	}
	return limit, open
}

// fewDescriptors is a limit with which a node is soon at its end (count): two for each connection that crosses it.
const fewDescriptors = 8192

// FewDescriptors warns where this process may have so few descriptors, or has so few left, that connections will be refused. node is its server.
func FewDescriptors(node string) (api.Warning, bool) {
	limit, open := descriptors()
	w := api.Warning{Code: "few_descriptors", Remedy: moreDescriptors}
	switch {
	case limit == 0: // the kernel does not say
		return w, false
	case open > limit-limit/8:
		w.Code = "descriptors"
		w.What = fmt.Sprintf("%s has %d files open, and may have %d: connections are about to be refused", node, open, limit)
	case limit < fewDescriptors:
		w.What = fmt.Sprintf("meshnode may have only %d files open on %s: no more than %d connections can cross it", limit, node, proxy.Relayed(limit))
	default:
		return w, false
	}
	return w, true
}

// shortageWarnings tell of what connections had to do without in the last minute.
func (p *Plane) shortageWarnings() []api.Warning {
	var out []api.Warning
	ago := func(t time.Time) time.Duration { return time.Since(t).Round(time.Second) }
	s := p.Proxy.Shortage(proxy.Descriptors)
	_, turned, last := p.cluster.Mux.Shortage()
	s.Times, s.Last = s.Times+turned, laterOf(s.Last, last)
	if s.Times > 0 {
		limit, open := descriptors()
		what := fmt.Sprintf("%s is short of descriptors: %d connections were refused or had to wait, the last %s ago; its limit is %d", p.cluster.Node, s.Times, ago(s.Last), limit)
		if open > 0 {
			what += fmt.Sprintf(", %d are open", open)
		}
		out = append(out, api.Warning{Code: "descriptors", What: what, Remedy: moreDescriptors})
	}
	if s := p.Proxy.Shortage(proxy.Relays); s.Times > 0 {
		limit, _ := descriptors()
		out = append(out, api.Warning{Code: "descriptors", What: fmt.Sprintf("%s passes on as many connections as its limit of %d "+
			"descriptors allows: %d were refused, the last %s ago", p.cluster.Node, limit, s.Times, ago(s.Last)),
			Remedy: moreDescriptors})
	}
	if s := p.Proxy.Shortage(proxy.Ports); s.Times > 0 {
		out = append(out, api.Warning{Code: "descriptors", What: fmt.Sprintf("%s has no ports left to dial other servers or workers "+
			"from: %d connections were refused, had to wait or were served elsewhere, the last %s ago", p.cluster.Node, s.Times,
			ago(s.Last)),
			Remedy: "widen the range: sysctl net.ipv4.ip_local_port_range; have ports used again sooner: sysctl net.ipv4.tcp_tw_reuse=1; or let this server have workers of its own"})
	}
	return out
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// shortageCounts are the same as figures.
func (p *Plane) shortageCounts() []telemetry.Count {
	return []telemetry.Count{
		telemetry.Total("shortage_descriptors_total", "Connections that were refused or had to wait because this process had too few descriptors.", func() float64 {
			turned, _, _ := p.cluster.Mux.Shortage()
			return float64(p.Proxy.Shortage(proxy.Descriptors).Total + turned)
		}),
		telemetry.Total("shortage_relays_total", "Connections refused at the limit on relayed connections.", func() float64 { return float64(p.Proxy.Shortage(proxy.Relays).Total) }),
		telemetry.Total("shortage_ports_total", "Connections for which this server had no port to dial from.", func() float64 { return float64(p.Proxy.Shortage(proxy.Ports).Total) }),
		telemetry.Gauge("descriptors_open", "Descriptors of this process that are open now.", func() float64 { _, open := descriptors(); return float64(open) }),
		telemetry.Gauge("descriptors_limit", "Descriptors that this process may have open.", func() float64 { limit, _ := descriptors(); return float64(limit) }),
	}
}

// crowdWarnings are about apps that have turned clients away within the last minute, because more came than their workers serve.
func (p *Plane) crowdWarnings(now time.Time) []api.Warning {
	var out []api.Warning
	for app := range p.cluster.State().Apps.Names() {
		picker := p.Balancer.Lookup(app)
		if picker == nil {
			continue
		}
		if w := picker.Waits(); w.Lately > 0 && now.Sub(w.Last) < time.Minute {
			word := api.Word(app)
			out = append(out, api.Warning{Code: api.FindingOverloaded, Requests: uint64(w.Lately), App: app,
				What: fmt.Sprintf("%s on %s has turned away %d connections or requests lately: more come than its workers serve", app,
					p.cluster.Node, w.Lately),
				Remedy: fmt.Sprintf("start more workers (meshnode scale %s +1) or another server; see: meshnode explain %s", word, word) +
					concurrencyAdvice(p.cluster.State().Apps.Named(app))})
		}
	}
	return out
}

// concurrencyAdvice names the key that decides how much a worker without an event loop is given.
func concurrencyAdvice(app spec.App) string {
	if b := app.Balance; b.Concurrency > 0 && b.MaxConnections == 0 {
		return fmt.Sprintf("; if a worker can serve more than %d requests at once, raise balance.concurrency", b.Concurrency)
	}
	return ""
}
