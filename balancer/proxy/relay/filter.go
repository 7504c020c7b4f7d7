package relay

// Filter follows the bytes of a pair, so that its owner can end it in the way of its protocol. The pair's loop calls it.
type Filter interface {
	// Attach is called once, before the other methods.
	Attach(Handle)
	// MayReadA is asked before each read from the first side. After a refusal, the filter calls Handle.Wake.
	MayReadA() bool
	// NoteFromA is told of each read from the first side.
	NoteFromA()
	// PassFromB returns how many bytes of a read from the second side go on. The others are dropped.
	PassFromB(b []byte) int
	// IsClosing reports whether the first side has had the insert, and the second side has yet to answer it. Until then, the second side is
	// not told of the first side's end.
	IsClosing() bool
	// TakeInsert returns a few bytes that the first side gets behind all that has passed, or nil.
	TakeInsert() []byte
}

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

// Reset ends the pair, unless it is over.
func (h Handle) Reset() {
	h.loop.Run(func() {
		if h.link.slot >= 0 {
			h.loop.finish(h.link, Cut)
		}
	})
}

// applyFilter returns what goes on of a read from side i.
func (k *link) applyFilter(i int, b []byte) []byte {
	if i == 0 {
		k.filter.NoteFromA()
		return b
	}
	return b[:k.filter.PassFromB(b)]
}

// writeInsert reports whether the filter had something to send in direction i. Nothing else may be waiting there.
func (k *link) writeInsert(l *Loop, i int) (bool, error) {
	if i == 0 || k.filter == nil {
		return false, nil
	}
	insert, dst := k.filter.TakeInsert(), &k.sides[0]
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
	return true, l.write(&k.flows[1], dst, b, &l.mem.out)
}

// shouldHoldEnd reports whether the second side must not see the first side's end yet.
func (k *link) shouldHoldEnd() bool {
	return k.filter != nil && !k.flows[1].ended && k.filter.IsClosing()
}

// holdEnd lets the first side go, which has ended and gets nothing more anyway.
func (k *link) holdEnd(l *Loop) error {
	f, client := &k.flows[1], &k.sides[0]
	k.isEndHeld = true
	if len(f.left) == 0 && client.Layer != nil && !f.said {
		err := k.conclude(l, f, client) // its first call only has the layer say so
		if err != nil {
			return err
		}
	}
	if len(f.left) > 0 {
		return nil
	}
	return client.shut()
}
