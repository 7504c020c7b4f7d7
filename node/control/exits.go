package control

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"meshnode/node/portable/api/findings"

	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// exitsKept is how many ends of workers a node remembers (count); describe shows them.
const exitsKept = api.MaxExits

// Exits are the last ends of workers on this node, newest last.
type Exits struct {
	mu   sync.Mutex
	last []exit
}

type exit struct {
	api.Exit
	appID uint64 // 0 if the worker's release of meshnode did not note it
}

// Add remembers the end of a worker.
func (e *Exits) Add(x supervisor.Exit) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.last) == exitsKept {
		e.dropOldest()
	}
	e.last = append(e.last,
		exit{api.Exit{Time: time.Now().UTC(), App: x.App, Worker: strconv.Itoa(x.Slot), Release: x.Release, Code: x.Code,
			Signal: x.Signal, Reason: x.Reason, Failed: x.Cause.Failed}, x.AppID})
}

// dropOldest takes from the app that has the most, so that its crashes or reloads do not end the finding about another one.
func (e *Exits) dropOldest() {
	counts, most := make(map[string]int), 0
	for _, x := range e.last {
		counts[x.App]++
		most = max(most, counts[x.App])
	}
	i := slices.IndexFunc(e.last, func(x exit) bool { return counts[x.App] == most })
	e.last = slices.Delete(e.last, i, i+1)
}

// list returns them, newest first, as ends on the given node. It leaves out those of a deleted app whose name is in use again.
func (e *Exits) list(node string, apps spec.Apps) []api.Exit {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := make([]api.Exit, 0, len(e.last))
	for i := len(e.last) - 1; i >= 0; i-- {
		x := e.last[i]
		if app, exists := apps.Lookup(x.App); !exists || x.appID == 0 || x.appID == app.Created {
			x.Node = node
			out = append(out, x.Exit)
		}
	}
	return out
}

// Workers of an app that fail so often in so short a time are spoken of, though each is started again and all may be ready at any one moment.
const (
	crashesTold = 3
	crashSpan   = 5 * time.Minute
)

// crashWarnings say of which apps the workers fail again and again, whichever server they are on. Another release begins anew, for it may mend the cause.
func crashWarnings(all map[string]api.LocalStatus, c *spec.Cluster) []api.Warning {
	type crashes struct {
		count int
		on    []string
		last  time.Duration // ago
		why   string
	}
	of := make(map[string]crashes)
	for _, node := range slices.Sorted(maps.Keys(all)) {
		l := all[node]
		for _, x := range l.Exits {
			app, ago := c.Apps.Get(x.App), l.Time.Sub(x.Time) // both by its own clock
			if !x.Failed || app.Stopped || app.Job() || x.Release != app.Release || ago > crashSpan {
				continue
			}
			s := of[x.App]
			if s.count++; s.count == 1 || ago < s.last {
				s.last, s.why = ago, x.Reason
			}
			if !slices.Contains(s.on, node) {
				s.on = append(s.on, node)
			}
			of[x.App] = s
		}
	}
	var out []api.Warning
	for app, s := range of {
		if s.count < crashesTold || slices.ContainsFunc(s.on, func(node string) bool { return all[node].Progress[app].Error != "" }) { // that is told already
			continue
		}
		out = append(out, findings.CrashLoop.New(findings.App(app, s.on...), s.count, crashSpan.Minutes(), s.why))
	}
	slices.SortFunc(out, func(a, b api.Warning) int { return cmp.Compare(a.What, b.What) })
	return out
}
