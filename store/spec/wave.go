package spec

import (
	"cmp"
	"errors"
)

// DefaultWavePercent is the share of an app's workers that may be replaced at a time.
const DefaultWavePercent = 50

// Wave limits how many workers are replaced at a time in the whole cluster. The zero value is half of them.
type Wave struct {
	// Workers is the limit as a number.
	Workers int `json:"workers,omitempty"`
	// Percent is the limit as a share of the app's workers.
	Percent int `json:"percent,omitempty"`
}

// ChangesOneByOne reports whether workers are replaced singly: old and new must not overlap (Alone, OrderRestart), or it is a database.
func (a App) ChangesOneByOne() bool {
	return a.Alone() || a.Order == OrderRestart || !a.Service.IsZero()
}

// WaveSize returns how many of the given number of workers may be replaced at a time, at least one.
func (a App) WaveSize(workers int) int {
	switch {
	case a.ChangesOneByOne():
		return 1
	case a.Wave.Workers > 0:
		return max(min(a.Wave.Workers, workers), 1)
	}
	return max(workers*cmp.Or(a.Wave.Percent, DefaultWavePercent)/100, 1)
}

// validate limits Workers to the maximum per server times the maximum number of servers (MaxTurns).
func (w Wave) validate() error {
	return errors.Join(validateRange("wave.workers", float64(w.Workers), MaxWorkers*MaxTurns),
		validateRange("wave.percent", float64(w.Percent), 100))
}
