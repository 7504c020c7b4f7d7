package monitor

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"meshnode/node/monitor/history"
	"meshnode/store/wholefile"
)

const (
	// historyFile has a line of JSON for each app.
	historyFile = "history.jsonl"
	// saveEvery is how much of the history a crash can lose.
	saveEvery = 15 * time.Minute
)

type savedApp struct {
	Cluster string        `json:"cluster"`
	Name    string        `json:"app"`
	Created uint64        `json:"created"`
	History history.Saved `json:"history"`
}

// loadHistory skips what it cannot read: the figures are not worth a failed start.
func (m *Monitor) loadHistory() {
	text, _ := os.ReadFile(filepath.Join(m.o.Folder, historyFile))
	state := m.o.Cluster.State()
	m.mu.Lock()
	defer m.mu.Unlock()
	for line := range bytes.Lines(text) {
		var saved savedApp
		if json.Unmarshal(line, &saved) == nil && saved.Cluster == state.ID && state.Apps.Named(saved.Name).Created == saved.Created {
			m.history.Restore(saved.Name, saved.History)
		}
	}
}

func (m *Monitor) keepHistorySaved(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(saveEvery):
		}
		if err := m.saveHistory(); err != nil {
			m.o.Cluster.Logger.Warn("the history of requests is not saved", "err", err)
		}
	}
}

func (m *Monitor) saveHistory() error {
	var text bytes.Buffer
	state, encoder := m.o.Cluster.State(), json.NewEncoder(&text)
	for app := range state.Apps.Shared() {
		m.mu.Lock()
		saved := savedApp{state.ID, app.Name, app.Created, m.history.Save(app.Name)}
		m.mu.Unlock()
		if err := encoder.Encode(saved); err != nil {
			return err
		}
	}
	if text.Len() == 0 {
		return nil
	}
	return wholefile.Write(filepath.Join(m.o.Folder, historyFile), text.Bytes(), 0o600)
}
