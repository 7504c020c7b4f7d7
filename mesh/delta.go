package mesh

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// A reader that says sayDeltas receives each record as its difference from the record before: any number of frames with
// edits, and then one frame that completes the record. An idle app costs no bytes, and a name travels once.

// The first byte of a frame. A record in its compact form begins with loadVersion.
const (
	frameEdits  = 2 // edits follow
	frameCommit = 3 // a compact record without apps follows
)

// The first byte of an edit. A u16 follows. Positions refer to the previous record, whose apps are sorted by name.
const (
	editAdd    = 0 // the length of the name; the name and the figures follow
	editUpdate = 1 // the position; the figures follow
	editRemove = 2 // the position

	editHead = 1 + 2
	maxEdit  = editHead + MaxAppName + figureBytes
)

// appendDelta appends the frames that turn the apps of the record before into the record l.
func appendDelta(b []byte, before []AppLoad, l Load) []byte {
	edits := []byte{frameEdits}
	begin := func(kind byte, number int) {
		if len(edits)+maxEdit > maxLoadBytes {
			b, edits = appendFrame(b, edits), edits[:1]
		}
		edits = binary.LittleEndian.AppendUint16(append(edits, kind), uint16(number))
	}
	for i, now := 0, l.Apps; i < len(before) || len(now) > 0; {
		switch {
		case i < len(before) && len(now) > 0 && before[i].App == now[0].App:
			if before[i] != now[0] {
				begin(editUpdate, i)
				edits = now[0].appendFigures(edits)
			}
			i, now = i+1, now[1:]
		case len(now) == 0 || i < len(before) && before[i].App < now[0].App:
			begin(editRemove, i)
			i++
		default:
			begin(editAdd, len(now[0].App))
			edits = now[0].appendFigures(append(edits, now[0].App...))
			now = now[1:]
		}
	}
	if len(edits) > 1 {
		b = appendFrame(b, edits)
	}
	l.Apps = nil
	return appendFrame(b, l.Append([]byte{frameCommit}))
}

// recordReader puts the records of one stream together.
type recordReader struct {
	apps     []AppLoad // of the last record, whose receivers share them
	edited   []AppLoad // a copy with the edits since; nil = there were none. A removed app has no name.
	unsorted bool      // apps were added or removed
}

// read takes in one frame, which is not empty, and returns the record if the frame completes one.
func (r *recordReader) read(frame []byte) (l Load, complete bool, err error) {
	switch frame[0] {
	case frameEdits:
		if r.edited == nil {
			r.edited = slices.Clone(r.apps)
		}
		for rest := frame[1:]; len(rest) > 0 && err == nil; {
			rest, err = r.edit(rest)
		}
		return Load{}, false, err
	case frameCommit:
		if l, err = DecodeLoad(frame[1:]); err == nil {
			l.Apps, err = r.commit()
		}
		return l, err == nil, err
	}
	l, err = DecodeLoad(frame)
	slices.SortFunc(l.Apps, byName)
	// A peer that marks a record as partial sends the whole of it as soon as it has read sayDeltas.
	return l, err == nil && !l.partial(), err
}

// edit applies the first edit of b and returns the rest.
func (r *recordReader) edit(b []byte) ([]byte, error) {
	if len(b) < editHead {
		return nil, fmt.Errorf("%w: an edit is cut short", errBadLoad)
	}
	kind, n, b := b[0], int(binary.LittleEndian.Uint16(b[1:])), b[editHead:]
	switch {
	case kind == editAdd && n <= MaxAppName && len(b) >= n+figureBytes && len(r.edited) < len(r.apps)+MaxApps:
		r.edited, r.unsorted = append(r.edited, decodeFigures(string(b[:n]), b[n:])), true
		return b[n+figureBytes:], nil
	case kind == editUpdate && n < len(r.apps) && len(b) >= figureBytes:
		r.edited[n] = decodeFigures(r.apps[n].App, b)
		return b[figureBytes:], nil
	case kind == editRemove && n < len(r.apps):
		r.edited[n], r.unsorted = AppLoad{}, true
		return b, nil
	}
	return nil, fmt.Errorf("%w: edit %d with the number %d", errBadLoad, kind, n)
}

// commit returns the apps with all edits applied.
func (r *recordReader) commit() ([]AppLoad, error) {
	if r.unsorted {
		r.edited = slices.DeleteFunc(r.edited, func(a AppLoad) bool { return a.App == "" })
		slices.SortFunc(r.edited, byName)
	}
	if len(r.edited) > MaxApps {
		return nil, fmt.Errorf("%w: %d apps", errBadLoad, len(r.edited))
	}
	if r.edited != nil {
		*r = recordReader{apps: r.edited}
	}
	return r.apps, nil
}
