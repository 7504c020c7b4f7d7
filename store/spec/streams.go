package spec

import "slices"

// Values of Balance.MoveStreams.
const (
	MoveStreamsOn  = "on"
	MoveStreamsOff = "off"
)

// movesStreamsEntry in Process.Typed marks an app whose streams move by default.
const movesStreamsEntry = "streams=move"

// MovesStreams reports whether the streams of an overloaded worker may be ended.
func (a App) MovesStreams() bool {
	return a.Balance.MoveStreams == MoveStreamsOn || a.Balance.MoveStreams == "" && a.movesStreamsByDefault()
}

func (a App) movesStreamsByDefault() bool { return slices.Contains(a.Process.Typed, movesStreamsEntry) }

// ApplyStreamDefault returns the app with the default that it has had. A new app gets that of its project, and a new project moves streams.
func (c *Cluster) ApplyStreamDefault(a App) App {
	old, exists := c.Apps.Lookup(a.Name)
	moves := !exists && a.Web.IsHTTP() || old.movesStreamsByDefault()
	for other := range c.Apps.Pointers() {
		isSibling := a.Project != "" && other.Project == a.Project || a.Bundle.Project != "" && other.Bundle.Project == a.Bundle.Project
		moves = moves && (exists || !isSibling || !other.Web.IsHTTP() || other.movesStreamsByDefault())
	}
	if !moves || a.movesStreamsByDefault() {
		return a
	}
	saved := a.Saved()
	saved.Flags = append(saved.Flags, movesStreamsEntry)
	return a.WithSaved(saved)
}

// KeepsStreams reports whether the app has set its own drain time, for which its streams then stay open.
func (a App) KeepsStreams() bool {
	drain := a.Timeouts.Drain
	a.Timeouts.Drain = 0
	return drain > 0 && drain != DefaultDrainSeconds && drain != a.WithDefaults().Timeouts.Drain
}
