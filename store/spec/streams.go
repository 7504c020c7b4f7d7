package spec

// Values of Balance.MoveStreams.
const (
	MoveStreamsOn  = "on"
	MoveStreamsOff = "off"
)

// MovesStreams reports whether the streams of an overloaded worker may be ended.
func (a App) MovesStreams() bool { return a.Balance.MoveStreams != MoveStreamsOff }

// KeepsStreams reports whether the app has set its own drain time, for which its streams then stay open.
func (a App) KeepsStreams() bool {
	drain := a.Timeouts.Drain
	a.Timeouts.Drain = 0
	return drain > 0 && drain != DefaultDrainSeconds && drain != a.WithDefaults().Timeouts.Drain
}

// DrainSeconds returns how long a worker's requests may take to finish. An app may be stored with DefaultAloneDrainSeconds, which suits
// only connections: the node cannot tell a request on one from a client that never leaves.
func (a App) DrainSeconds() float64 {
	if a.Web.IsHTTP() && !a.KeepsStreams() {
		return DefaultDrainSeconds
	}
	return a.WithDefaults().Timeouts.Drain
}
