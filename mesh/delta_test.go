package mesh

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// readRecord reads frames until one completes a record.
func readRecord(r *recordReader, stream *bufio.Reader) (Load, error) {
	buf := make([]byte, maxLoadBytes)
	for {
		frame, err := readFrame(stream, buf)
		if err != nil {
			return Load{}, err
		}
		if l, complete, err := r.readFrame(frame); complete || err != nil {
			return l, err
		}
	}
}

func TestDeltasRebuildEveryRecord(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var r recordReader
	var sent, received []AppLoad
	for seq, share := range []float64{1, 1, 0.5, 0.5, 0, 0, 0.01, 0.99, 1} {
		want := Load{Seq: uint32(seq)}
		for i := range MaxApps {
			if random.Float64() < share {
				want.Apps = append(want.Apps, AppLoad{App: fmt.Sprintf("%0*d", MaxAppName, i), Ready: 1, Long: random.Uint32N(2)})
			}
		}
		got, err := readRecord(&r, bufio.NewReader(bytes.NewReader(appendDelta(nil, sent, want))))
		if err != nil || got.Seq != want.Seq || !slices.Equal(got.Apps, want.Apps) {
			t.Fatalf("record %d: %d apps, want %d: %v", seq, len(got.Apps), len(want.Apps), err)
		}
		if !slices.Equal(received, sent) {
			t.Fatalf("record %d changed the record before it", seq)
		}
		sent, received = want.Apps, got.Apps
	}
	if idle, empty := appendDelta(nil, sent, Load{Apps: sent}), appendDelta(nil, nil, Load{}); len(idle) != len(empty) {
		t.Errorf("a record with idle apps has %d bytes, one without apps %d", len(idle), len(empty))
	}
}

func TestOlderReadersHearOfAppsInTurn(t *testing.T) {
	var l Load
	for i := range 3 * (compactApps - 1) {
		l.Apps = append(l.Apps, AppLoad{App: fmt.Sprint("app", i), Ready: 1})
	}
	var known []AppLoad
	for l.Seq = range uint32(3) {
		got, err := DecodeLoad(l.compact().Append(nil))
		if err != nil || !got.partial() {
			t.Fatalf("partial: %v, %v", got.partial(), err)
		}
		known = overlay(known, got.Apps[1:])
	}
	if len(known) != len(l.Apps) {
		t.Errorf("three records name %d of %d apps", len(known), len(l.Apps))
	}
}

func FuzzDeltas(f *testing.F) {
	first := Load{Apps: []AppLoad{{App: "a", Ready: 1}, {App: "b"}}}
	f.Add(appendDelta(appendDelta(nil, nil, first), first.Apps, Load{Apps: []AppLoad{{App: "b", Ready: 2}, {App: "c"}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		var r recordReader
		for stream := bufio.NewReader(bytes.NewReader(b)); ; {
			l, err := readRecord(&r, stream)
			if err != nil {
				return
			}
			if len(l.Apps) > MaxApps || !slices.IsSortedFunc(l.Apps, byName) {
				t.Fatalf("too many apps, or not sorted: %v", l.Apps)
			}
		}
	})
}
