package logs

// contextLines selects the lines around each match, like grep -C, in log streams that are read backwards.
type contextLines map[*source]struct {
	newer     []Line // shown only if a match is read next
	remaining int    // older lines still to show for the last match
}

// selectLines takes the stream's current line (s.head) and returns the lines to show, newest first. q.picks tests a line for a match, and
// q.Around is the number of context lines on each side.
func (c contextLines) selectLines(s *source, q Query) (shown []Line) {
	state := c[s]
	switch {
	case q.picks(s.head):
		shown, state.newer, state.remaining = append(state.newer, s.head), nil, q.Around
	case state.remaining > 0:
		shown, state.remaining = []Line{s.head}, state.remaining-1
	case q.Around > 0:
		state.newer = append(state.newer[max(len(state.newer)+1-q.Around, 0):], s.head)
	}
	c[s] = state
	return shown
}
