package relay

import (
	"errors"
	"io"

	"golang.org/x/sys/unix"
)

// turnReads is how often one direction reads before others have their turn (count).
const turnReads = 16

// link is one pair: flows[i] moves from sides[i] to the other.
type link struct {
	seat
	filterState
	tag   Tag
	sides [2]side
	flows [2]flow
	tell  func(Cause)
	said  func() // called at the end of what the second side sends; nil = nobody wants to know, or was told
	used  int64  // when a byte moved last, on the loop's clock
	spoke int64  // when one of the second side did
}

// flow is one direction.
type flow struct {
	left  []byte // read and not written
	hold  []byte // the buffer that left is a part of
	pipe  *pipe  // held while bulk flows
	piped int    // bytes in it
	full  uint8  // full buffers in a row
	bulk  bool
	ended bool // the source has come to its end
	said  bool // and the layer has said so
	done  bool // and the other side was told
}

func newLink(p Pair) *link {
	k := &link{seat: seat{slot: -1, peer: p.Peer}, tag: p.Tag, filterState: filterState{filter: p.Filter}, tell: p.Over, said: p.Said}
	k.sides[0] = side{Side: p.A, writable: true}
	k.sides[1] = side{Side: p.B, writable: true}
	return k
}

// watch implements carried.
func (k *link) watch(l *Loop) error {
	k.used = l.now
	if k.filter != nil {
		k.filter.Attach(Handle{l, k})
	}
	l.lasting.recordNewConn()
	for i := range k.sides {
		if err := l.watch(k.sides[i].FD, k.slot, i, k.mark); err != nil {
			return err
		}
	}
	return nil
}

// serve implements carried.
func (k *link) serve(l *Loop) (more bool, why Cause) {
	more, err := k.move(l)
	switch {
	case err != nil:
		return false, Broken
	case k.flows[0].done && k.flows[1].done:
		return false, Ended
	}
	return more, 0
}

// sweep implements carried.
func (k *link) sweep(_ *Loop, since int64) Cause {
	if k.used > since {
		return 0
	}
	return TimedOut
}

// end implements carried.
func (k *link) end(l *Loop, why Cause) {
	for i := range k.flows {
		l.give(&k.flows[i])
	}
	l.open.Add(-1)
	if client, server := &k.sides[0], &k.sides[1]; why == Broken && l.shouldLinger(client, k.spoke, server.deaf) {
		server.close(true)
		if k.said != nil {
			k.said()
		}
		l.startLinger(client, k.peer, func() { k.tell(why) })
		return
	}
	k.drop(why != Ended)
	if why == TimedOut {
		l.e.timedOut.Add(1)
	}
	k.tell(why)
}

// drop closes both sockets, as a reset if need be.
func (k *link) drop(reset bool) {
	for i := range k.sides {
		k.sides[i].close(reset)
	}
}

// event implements carried.
func (k *link) event(i int, mark int32, events uint32) {
	if mark == k.mark {
		k.sides[i].event(events)
	}
}

// move does what can be done in both directions. more means that there is more than one turn allows.
func (k *link) move(l *Loop) (more bool, err error) {
	for i := range k.flows {
		m, err := k.pump(l, i)
		if err != nil {
			if !k.unheard(l, i) {
				return false, err
			}
			m = true
		}
		more = more || m
	}
	if k.filter == nil {
		return more, nil
	}
	hasWork, err := k.followFilter(l)
	return more || hasWork, err
}

// unheard ends the direction i if that is only because its reader takes nothing any more. What that side has said before is still passed on, such as the
// answer to a request that was not read to its end; the error is found behind it.
func (k *link) unheard(l *Loop, i int) bool {
	f, reader := &k.flows[i], &k.sides[1-i]
	if !reader.deaf || f.done || k.flows[1-i].ended {
		return false
	}
	l.give(f)
	f.ended, f.done = true, true
	reader.readable = true
	return true
}

// errFailed means that a side failed while nothing could be read of it.
var errFailed = errors.New("the socket failed")

// pump moves what it can in one direction.
func (k *link) pump(l *Loop, i int) (more bool, err error) {
	f, src, dst := &k.flows[i], &k.sides[i], &k.sides[1-i]
	for range turnReads {
		if clear, err := l.flush(f, dst, &k.used); err != nil || !clear {
			if src.failed && !k.isLeaving(i) {
				err = errFailed // what waits would reach nobody who could be answered
			}
			return false, err
		}
		if f.done {
			if src.failed && !k.isLeaving(i) { // a reset behind the end
				return false, errFailed
			}
			return false, nil
		}
		if f.ended {
			isHeld, err := k.passEnd(l, i)
			if isHeld || err != nil {
				return false, err
			}
			continue
		}
		if !src.readable || i == 0 && k.filter != nil && !k.filter.MayReadA() {
			return false, nil
		}
		if f.bulk {
			err = k.pour(l, f, src)
		} else {
			err = k.copy(l, i)
		}
		switch {
		case err == nil:
			k.used = l.now
			if i == 1 {
				k.spoke = l.now
			}
		case errors.Is(err, unix.EAGAIN):
			src.readable = false
		case errors.Is(err, io.EOF) && !src.deaf, k.isLeaving(i) && !dst.deaf:
			f.ended = true
			if len(f.left) == 0 {
				l.give(f)
			}
			k.noteEnd(i)
		default:
			return false, err
		}
	}
	return true, nil
}

func (k *link) noteEnd(i int) {
	if i == 1 && k.filter != nil {
		k.filter.NoteEndOfB()
	}
	if i == 1 && k.said != nil {
		k.said()
		k.said = nil
	}
}

// flush writes what waits, and notes when a byte moved; clear means that nothing is left.
func (l *Loop) flush(f *flow, dst *side, used *int64) (clear bool, err error) {
	if len(f.left) == 0 && f.piped == 0 {
		return true, nil
	}
	if !dst.writable {
		return false, nil
	}
	for len(f.left) > 0 {
		n, err := dst.write(f.left)
		if err != nil {
			return false, again(dst, err)
		}
		f.left = f.left[n:]
		*used = l.now
	}
	if f.hold != nil {
		l.mem.put(f.hold)
		f.hold, f.left = nil, nil
	}
	if f.piped > 0 {
		dst.hurry()
	}
	for f.piped > 0 {
		n, err := f.pipe.out(dst.FD, f.piped)
		if err != nil {
			return false, again(dst, err)
		}
		f.piped -= n
		*used = l.now
	}
	return true, nil
}

// conclude tells dst that nothing follows: by its layer first, whose last words may have to wait, then by the kernel.
func (k *link) conclude(l *Loop, f *flow, dst *side) error {
	if dst.Layer != nil && !f.said {
		f.said = true
		b, err := dst.Layer.End(l.mem.out[:0])
		if err != nil {
			return err
		}
		return l.write(f, dst, b, &l.mem.out)
	}
	f.done = true
	if k.flows[0].done && k.flows[1].done { // both sockets are closed in a moment, which says the same
		return nil
	}
	return dst.shut()
}

// again notes that a side takes nothing now, which is no error, or that it never will again.
func again(dst *side, err error) error {
	if !errors.Is(err, unix.EAGAIN) {
		dst.deaf = errors.Is(err, unix.ECONNRESET) || errors.Is(err, unix.EPIPE)
		return err
	}
	dst.writable = false
	return nil
}

// copy reads once and writes at once.
func (k *link) copy(l *Loop, i int) error {
	f, src, dst := &k.flows[i], &k.sides[i], &k.sides[1-i]
	at := &l.mem.plain // where the bytes are that are written
	buf := l.mem.plain[:firstRead]
	if src.Layer != nil || dst.Layer != nil {
		buf = l.mem.wire[:layeredSize]
		if at = &l.mem.wire; src.Layer != nil {
			at = &l.mem.plain
		}
	}
	b, err := src.read(buf, l.mem.plain)
	if len(b) == 0 {
		return err
	}
	if k.filter != nil {
		b = k.applyFilter(i, b)
	}
	if len(b) == 0 {
		return err
	}
	if src.Layer == nil && dst.Layer == nil && k.filter == nil { // a filter must see all bytes
		if f.full = f.full + 1; len(b) < len(buf) {
			f.full = 0
		}
		f.bulk = f.full >= bulkAfter
	}
	if dst.Layer != nil {
		var serr error
		if b, serr = dst.Layer.Seal(l.mem.out[:0], b); serr != nil {
			return serr
		}
		at = &l.mem.out
	}
	if werr := l.write(f, dst, b, at); werr != nil {
		return werr
	}
	return err
}

// pour reads into a pipe, which flush empties. A flow that has thinned out is not bulk any more.
func (k *link) pour(l *Loop, f *flow, src *side) error {
	if f.pipe == nil {
		if f.pipe = l.pipes.take(); f.pipe == nil {
			f.bulk = false
			return nil
		}
	}
	n, err := f.pipe.in(src.FD, pipeBytes)
	switch {
	case errors.Is(err, unix.EAGAIN): // it may be bulk again with the next event
		l.give(f)
		return err
	case errors.Is(err, unix.EINVAL): // this kind of socket cannot be spliced
		f.bulk = false
		l.give(f)
		return nil
	case err != nil:
		return err
	case n == 0:
		return io.EOF
	}
	f.piped = n
	f.bulk = n >= thin
	return nil
}
