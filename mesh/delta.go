package mesh

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// A reader that sends cmdDeltas receives each load record as a diff against the previous one: any number of edit frames, then a commit
// frame. An idle app costs no bytes, and each app name is sent only once.

// Frame types, in the first byte. A full record starts with loadVersion instead.
const (
	frameEdits  = 2 // edits follow
	frameCommit = 3 // a full record without apps follows
	frameEcho   = 4 // the response to cmdEcho; nothing follows
)

// Edit types, in the first byte, followed by a uint16 argument. Indexes refer to the previous record's apps, sorted by name.
const (
	editAdd    = 0 // argument: name length; the name and the load figures follow
	editUpdate = 1 // argument: index; the load figures follow
	editRemove = 2 // argument: index

	editHeaderLen = 1 + 2
	maxEditLen    = editHeaderLen + MaxAppName + figureBytes
)

// appendDelta appends the frames that turn prev, the previous record's apps, into l.
func appendDelta(b []byte, prev []AppLoad, l Load) []byte {
	edits := []byte{frameEdits}
	beginEdit := func(kind byte, arg int) {
		if len(edits)+maxEditLen > maxLoadBytes {
			b, edits = appendFrame(b, edits), edits[:1]
		}
		edits = binary.LittleEndian.AppendUint16(append(edits, kind), uint16(arg))
	}
	for i, next := 0, l.Apps; i < len(prev) || len(next) > 0; {
		switch {
		case i < len(prev) && len(next) > 0 && prev[i].App == next[0].App:
			if prev[i] != next[0] {
				beginEdit(editUpdate, i)
				edits = next[0].appendFigures(edits)
			}
			i, next = i+1, next[1:]
		case len(next) == 0 || (i < len(prev) && prev[i].App < next[0].App):
			beginEdit(editRemove, i)
			i++
		default:
			beginEdit(editAdd, len(next[0].App))
			edits = next[0].appendFigures(append(edits, next[0].App...))
			next = next[1:]
		}
	}
	if len(edits) > 1 {
		b = appendFrame(b, edits)
	}
	l.Apps = nil
	return appendFrame(b, l.Append([]byte{frameCommit}))
}

// recordReader reassembles the load records of one stream.
type recordReader struct {
	apps     []AppLoad // from the last record; shared with its receivers
	edited   []AppLoad // copy of apps with pending edits, or nil; removed apps have an empty name
	unsorted bool      // apps were added or removed
}

// readFrame decodes a non-empty frame and returns the record if the frame completes one.
func (r *recordReader) readFrame(frame []byte) (l Load, complete bool, err error) {
	switch frame[0] {
	case frameEdits:
		if r.edited == nil {
			r.edited = slices.Clone(r.apps)
		}
		for rest := frame[1:]; len(rest) > 0 && err == nil; {
			rest, err = r.applyEdit(rest)
		}
		return Load{}, false, err
	case frameCommit:
		if l, err = DecodeLoad(frame[1:]); err == nil {
			l.Apps, err = r.commitEdits()
		}
		return l, err == nil, err
	}
	l, err = DecodeLoad(frame)
	slices.SortFunc(l.Apps, byName)
	// Skip a record that omits some apps: the peer sends all of them as soon as it reads cmdDeltas.
	return l, err == nil && !l.partial(), err
}

func (r *recordReader) applyEdit(b []byte) ([]byte, error) {
	if len(b) < editHeaderLen {
		return nil, fmt.Errorf("%w: an edit is cut short", errBadLoad)
	}
	kind, n, b := b[0], int(binary.LittleEndian.Uint16(b[1:])), b[editHeaderLen:]
	switch {
	case kind == editAdd &&
		n <= MaxAppName &&
		len(b) >= n+figureBytes &&
		len(r.edited) < len(r.apps)+MaxApps:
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

func (r *recordReader) commitEdits() ([]AppLoad, error) {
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
