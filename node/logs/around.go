package logs

// surroundings finds the lines around matches, in streams that are read backwards.
type surroundings map[*source]struct {
	later []Line // that no match has claimed yet
	owed  int    // earlier lines of the last match
}

// choose takes the next line of a source, and returns the lines to show, the newest first.
func (all surroundings) choose(s *source, q Query) (shown []Line) {
	state := all[s]
	switch {
	case q.picks(s.head.Text):
		shown, state.later, state.owed = append(state.later, s.head), nil, q.Around
	case state.owed > 0:
		shown, state.owed = []Line{s.head}, state.owed-1
	case q.Around > 0:
		state.later = append(state.later[max(len(state.later)+1-q.Around, 0):], s.head)
	}
	all[s] = state
	return shown
}
