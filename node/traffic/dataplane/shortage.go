package dataplane

import (
	"fmt"
	"os"
	"time"

	"meshnode/node/portable/api/findings"

	"golang.org/x/sys/unix"

	"meshnode/balancer/tcp"
	"meshnode/node/portable/api"
	"meshnode/node/telemetry"
	"meshnode/store/spec"
)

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
	switch {
	case limit == 0: // the kernel does not say
	case open > limit-limit/8:
		return findings.DescriptorsLow.New(findings.Subject(node), open, limit), true
	case limit < fewDescriptors:
		return findings.FewDescriptors.New(findings.Subject(node), limit, tcp.Relayed(limit)), true
	}
	return api.Warning{}, false
}

// IsFull reports whether connections have just been refused at this server's limit. Its visitors could fill the other servers too, so
// it must not stay out for longer than it has to.
func (p *Plane) IsFull() bool {
	const memory = 4 * time.Second // package visitors believes only what lasts 3 s
	return time.Since(p.Proxy.Shortage(tcp.Descriptors).Last) < memory || time.Since(p.Proxy.Shortage(tcp.Relays).Last) < memory
}

// shortageWarnings tell of what connections had to do without in the last minute.
func (p *Plane) shortageWarnings() []api.Warning {
	var out []api.Warning
	ago := func(t time.Time) time.Duration { return time.Since(t).Round(time.Second) }
	s := p.Proxy.Shortage(tcp.Descriptors)
	_, turned, last := p.cluster.Mux.Shortage()
	s.Times, s.Last = s.Times+turned, laterOf(s.Last, last)
	if s.Times > 0 {
		limit, open := descriptors()
		what := fmt.Sprint(limit)
		if open > 0 {
			what += fmt.Sprintf(", %d are open", open)
		}
		out = append(out, findings.DescriptorsShort.New(findings.Subject(p.cluster.Node), s.Times, ago(s.Last), what))
	}
	if s := p.Proxy.Shortage(tcp.Relays); s.Times > 0 {
		limit, _ := descriptors()
		out = append(out, findings.RelaysShort.New(findings.Subject(p.cluster.Node), limit, s.Times, ago(s.Last)))
	}
	if s := p.Proxy.Shortage(tcp.Ports); s.Times > 0 {
		out = append(out, findings.PortsShort.New(findings.Subject(p.cluster.Node), s.Times, ago(s.Last)))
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
			return float64(p.Proxy.Shortage(tcp.Descriptors).Total + turned)
		}),
		telemetry.Total("shortage_relays_total", "Connections refused at the limit on relayed connections.",
			func() float64 { return float64(p.Proxy.Shortage(tcp.Relays).Total) }),
		telemetry.Total("shortage_ports_total", "Connections for which this server had no port to dial from.",
			func() float64 { return float64(p.Proxy.Shortage(tcp.Ports).Total) }),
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
			about := findings.About{App: app, Nodes: []string{p.cluster.Node}, Requests: uint64(w.Lately)}
			kind, config := findings.Overloaded, p.cluster.State().Apps.Get(app)
			if config.IsLimited() {
				kind = findings.OverloadedLimited
			}
			out = append(out, kind.New(about, concurrencyAdvice(config)))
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
