package dataplane

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

const (
	// minLoopRedirects is fewer than one browser follows before it gives up, and more than a stray request causes.
	minLoopRedirects = 10
	loopMemory       = 10 * time.Minute
)

// redirectLoops counts the redirects to HTTPS that have gone to a proxy whose visitor used HTTPS already.
type redirectLoops struct {
	mu    sync.Mutex // guards byApp
	byApp map[string]redirectLoop
}

type redirectLoop struct {
	count int
	last  time.Time
	proxy netip.Addr // of the last redirect
}

func (l *redirectLoops) record(app string, proxy netip.Addr, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byApp == nil {
		l.byApp = make(map[string]redirectLoop)
	}
	loop := l.byApp[app]
	if now.Sub(loop.last) > loopMemory {
		loop.count = 0
	}
	l.byApp[app] = redirectLoop{count: loop.count + 1, last: now, proxy: proxy}
}

// listWarnings leaves out a loop that the app's settings have ended since.
func (l *redirectLoops) listWarnings(apps iter.Seq2[string, spec.App], node string, now time.Time) (out []api.Warning) {
	l.mu.Lock()
	for name, loop := range l.byApp {
		if now.Sub(loop.last) > loopMemory {
			delete(l.byApp, name)
		}
	}
	recent := maps.Clone(l.byApp)
	l.mu.Unlock()
	if len(recent) == 0 {
		return nil
	}
	for name, app := range apps {
		loop := recent[name]
		if loop.count < minLoopRedirects || app.Web.TLS == spec.TLSOff {
			continue
		}
		trusted, _ := app.Clients.Networks() // a stored app is valid
		if !slices.ContainsFunc(trusted, func(network netip.Prefix) bool { return network.Contains(loop.proxy) }) {
			out = append(out, findings.RedirectLoop.New(findings.About{App: name, Subject: loop.proxy.String(), Nodes: []string{node}}))
		}
	}
	return out
}
