package monitor

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/monitor/history"
	"meshnode/store/wholefile"
)

const (
	historyFile  = "history.jsonl"
	saveInterval = 15 * time.Minute
)

type savedApp struct {
	Cluster string         `json:"cluster"`
	Name    string         `json:"app"`
	Created uint64         `json:"created"` // distinguishes the app from a deleted one of the same name
	History history.Saved  `json:"history"`
	Routes  []stats.Window `json:"routes,omitempty"`
}

// loadHistory reads one savedApp per line. It skips unreadable data, because statistics are not worth failing startup for.
func (m *Monitor) loadHistory() {
	text, _ := os.ReadFile(filepath.Join(m.opts.Folder, historyFile))
	state := m.opts.Cluster.State()
	m.mu.Lock()
	defer m.mu.Unlock()
	for line := range bytes.Lines(text) {
		var saved savedApp
		if json.Unmarshal(line, &saved) == nil && saved.Cluster == state.ID && state.Apps.Get(saved.Name).Created == saved.Created {
			m.history.Restore(saved.Name, saved.History)
			m.earlierRoutes[saved.Created] = saved.Routes
		}
	}
}

func (m *Monitor) saveHistoryLoop(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(saveInterval):
		}
		if err := m.saveHistory(); err != nil {
			m.opts.Cluster.Logger.Warn("the history of requests is not saved", "err", err)
		}
	}
}

func (m *Monitor) saveHistory() error {
	var text bytes.Buffer
	state, encoder := m.opts.Cluster.State(), json.NewEncoder(&text)
	counters := m.opts.Plane.Counters.List(state)
	for app := range state.Apps.Pointers() {
		routes := m.listEarlierRoutes(app.Created)
		if counters[app.Name] != nil {
			routes = append(routes, counters[app.Name].Routes.ListWindows(time.Now())...)
		}
		m.mu.Lock()
		saved := savedApp{state.ID, app.Name, app.Created, m.history.Save(app.Name), routes}
		m.mu.Unlock()
		if err := encoder.Encode(saved); err != nil {
			return err
		}
	}
	if text.Len() == 0 {
		return nil
	}
	return wholefile.Write(filepath.Join(m.opts.Folder, historyFile), text.Bytes(), 0o600)
}

// listEarlierRoutes returns what former runs of the node have counted for an app's routes, as far as that is still recent.
func (m *Monitor) listEarlierRoutes(created uint64) []stats.Window {
	m.mu.Lock()
	defer m.mu.Unlock()
	recent := slices.DeleteFunc(slices.Clone(m.earlierRoutes[created]), func(w stats.Window) bool {
		return time.Since(w.End) > stats.RouteSpan
	})
	if len(recent) == 0 {
		delete(m.earlierRoutes, created)
	}
	return recent
}
