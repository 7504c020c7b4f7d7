package relay

// Filter follows the bytes of a pair, so that its owner can end it in the way of its protocol. The pair's loop calls it.
type Filter interface { //nolint:interfacebloat // the loop needs all of these from one owner
	// Attach is called once, before the other methods.
	Attach(Handle)
	// MayReadA is asked before each read from the first side. After a refusal, the filter calls Handle.Wake.
	MayReadA() bool
	// NoteFromA is told of each read from the first side.
	NoteFromA(b []byte)
	// PassFromB returns how many bytes of a read from the second side go on. The others are dropped.
	PassFromB(b []byte) int
	// NoteEndOfB is told that the second side sends nothing more.
	NoteEndOfB()
	// Advance returns the pair's stage. When time alone may change it, the filter calls Handle.Wake.
	Advance() Stage
	// TakeInsert returns a few bytes that the second side gets behind all that the first side has sent, or nil.
	TakeInsert() []byte
	// IsClosing reports whether the second side has yet to answer those. Until then, it is not told of the first side's end.
	IsClosing() bool
}

// Stage is how far a Filter has got with ending its pair.
type Stage uint8

// The stages, in their order.
const (
	StageOpen      Stage = iota // StageOpen passes both directions.
	StageShut                   // StageShut sends the first side the end of its direction, and still reads it.
	StageAbandoned              // StageAbandoned no longer waits for the first side.
	StageOverdue                // StageOverdue resets both sides.
)

// Handle reaches a pair from any goroutine.
type Handle struct {
	loop *Loop
	link *link
}

// Wake has the pair's loop ask its filter again.
func (h Handle) Wake() {
	h.loop.Run(func() {
		if h.link.slot >= 0 {
			h.loop.serve(h.link)
		}
	})
}

// filterState is what a link has done for its filter.
type filterState struct {
	filter    Filter // may be nil
	stage     Stage
	isShut    bool // the first side has been sent its end
	isEndHeld bool // see shouldHoldEnd
}

// applyFilter returns what goes on of a read from side i.
func (k *link) applyFilter(i int, b []byte) []byte {
	if i == 0 {
		k.filter.NoteFromA(b)
		return b
	}
	return b[:k.filter.PassFromB(b)]
}

// followFilter carries out the filter's stage, and reports whether the directions have new work.
func (k *link) followFilter(l *Loop) (more bool, err error) {
	before := k.stage
	k.stage = k.filter.Advance()
	switch {
	case k.stage == StageOverdue:
		return false, errFailed
	case k.stage == StageAbandoned && before != StageAbandoned:
		k.abandonFirstSide(l)
		more = true
	case k.stage == StageShut && !k.isShut:
		err = k.shutFirstSide(l)
	}
	if k.isEndHeld && !k.shouldHoldEnd() {
		k.isEndHeld, more = false, true
	}
	return more, err
}

// shutFirstSide ends the direction to the first side behind what waits for it, while the second side is still read.
func (k *link) shutFirstSide(l *Loop) error {
	f, client := &k.flows[1], &k.sides[0]
	if len(f.left) == 0 && client.Layer != nil && !f.said {
		err := k.conclude(l, f, client) // its first call only has the layer say so
		if err != nil {
			return err
		}
	}
	if len(f.left) > 0 {
		return nil
	}
	k.isShut = true
	return client.shut()
}

// abandonFirstSide drops what waits for a side that does not read, and takes that side to have ended.
func (k *link) abandonFirstSide(l *Loop) {
	l.give(&k.flows[1])
	k.flows[1].said, k.flows[0].ended = true, true
}

// isLeaving reports whether a failure of the first side is only its way to leave: browsers close without the layer's last words.
func (k *link) isLeaving(i int) bool { return i == 0 && k.stage != StageOpen }

// writeInsert reports whether the filter had something for the second side. Nothing else may be waiting there.
func (k *link) writeInsert(l *Loop) (bool, error) {
	insert, dst := k.filter.TakeInsert(), &k.sides[1]
	if insert == nil {
		return false, nil
	}
	b := append(l.mem.out[:0], insert...)
	if dst.Layer != nil {
		var err error
		b, err = dst.Layer.Seal(l.mem.out[:0], insert)
		if err != nil {
			return false, err
		}
	}
	return true, l.write(&k.flows[0], dst, b, &l.mem.out)
}

// shouldHoldEnd reports whether the second side must not see the first side's end yet.
func (k *link) shouldHoldEnd() bool { return !k.flows[1].ended && k.filter.IsClosing() }

// passEnd ends direction i, whose source has ended. It reports whether that has to wait.
func (k *link) passEnd(l *Loop, i int) (isHeld bool, err error) {
	if i == 0 && k.filter != nil {
		hasInserted, err := k.writeInsert(l)
		if hasInserted || err != nil {
			return false, err
		}
		k.isEndHeld = k.shouldHoldEnd()
		if k.isEndHeld {
			return true, nil
		}
	}
	return false, k.conclude(l, &k.flows[i], &k.sides[1-i])
}
