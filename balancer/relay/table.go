package relay

// slotTable maps an index that fits into an epoll event (a slot) to the socket pair, stream or socket that a loop serves. Slots are reused,
// so each entry also gets a generation number (its mark) to detect stale events.
type slotTable struct {
	entries  []carried // by slot; an entry's place method returns its slot and mark
	free     []int
	used     int
	lastMark int32
}

func (t *slotTable) add(entry carried) {
	pos := entry.place()
	if n := len(t.free); n > 0 {
		pos.slot, t.free = t.free[n-1], t.free[:n-1]
	} else {
		pos.slot = len(t.entries)
		t.entries = append(t.entries, nil)
	}
	t.lastMark++
	pos.mark = t.lastMark
	t.entries[pos.slot] = entry
	t.used++
}

func (t *slotTable) remove(entry carried) {
	pos := entry.place()
	t.entries[pos.slot] = nil
	t.free = append(t.free, pos.slot)
	pos.slot = -1
	t.used--
}
