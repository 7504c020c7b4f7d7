package archive

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"meshnode/node/copies"
)

const segment = LSN(SegmentSize)

func testID() LogID { return LogID{Begun: 1, Version: 17, System: 7} }

// newLog goes through the objects' names, so each test also reads what was written.
func newLog(t *testing.T, history string, objects ...interface{ Name() string }) Log {
	t.Helper()
	c := copies.Content{Place: copies.Place{Name: "b"}}
	for _, o := range objects {
		c.Objects = append(c.Objects, testID().Folder()+o.Name())
		base, isBase := o.(Base)
		if isBase {
			c.Objects = append(c.Objects, testID().Folder()+base.TarName())
		}
	}
	log := ListLogs(copies.Listing{c})[0]
	if history == "" {
		return log
	}
	var err error
	log.History, err = ParseHistory(2, history)
	if err != nil {
		t.Fatal(err)
	}
	return log
}

func TestRecoveryFollowsTheNewTimeline(t *testing.T) {
	fork := segment + 500
	log := newLog(t, fmt.Sprintf("1\t%s\tno recovery target specified\n", fork),
		Base{Timeline: 1, Start: segment, End: segment + 100, Time: 10},
		Piece{Timeline: 1, Start: segment, End: segment + 400, Until: 20},
		Piece{Timeline: 1, Start: segment + 400, End: segment + 900, Until: 40}, // no standby has got its end
		Base{Timeline: 1, Start: segment, End: segment + 800, Time: 35},
		Piece{Timeline: 2, Start: fork, End: segment + 700, Until: 60})
	plan, isFound := log.Plan(38)
	if !isFound ||
		plan.Base.Time != 10 ||
		len(plan.Pieces) != 3 ||
		plan.Pieces[2].Timeline != 2 {
		t.Errorf("the plan is %+v", plan)
	}
	name := log.History.NameSegment(segment)
	if name != "000000020000000000000001" {
		t.Errorf("the segment of the fork is %s", name)
	}
	log.Pieces = log.Pieces[:2]
	spans := log.listSpans()
	if !slices.Equal(spans, []Span{{10, 20}}) {
		t.Errorf("before the new primary has sent anything, the spans are %v", spans)
	}
}

func TestCursorStopsAtSegmentsAndForks(t *testing.T) {
	h, _ := ParseHistory(2, fmt.Sprintf("1 %s\n", 2*segment+5))
	var got []Piece
	for c, end := (Cursor{Position: segment + 9}), 3*segment+1; c.Position < end; {
		var p Piece
		p, c = c.Next(h, end, 77)
		got = append(got, p)
	}
	want := []Piece{{Timeline: 1, Start: segment + 9, End: 2 * segment}, {Timeline: 1, Start: 2 * segment, End: 2*segment + 5},
		{Timeline: 2, Start: 2*segment + 5, End: 3 * segment}, {Timeline: 2, Start: 3 * segment, End: 3*segment + 1, Until: 77}}
	if !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestBaseIsRenewedByAgeAndByWAL(t *testing.T) {
	base := Base{Timeline: 1, Start: segment, End: segment + 1, Time: 100, Bytes: 1 << 20}
	log := newLog(t, "", base, Piece{Timeline: 1, Start: segment, End: 2 * segment, Until: 200})
	if log.NeedsBase(100+maxBaseAge) || !log.NeedsBase(101+maxBaseAge) {
		t.Error("an idle instance does not get one base each week")
	}
	if !log.WithPiece(Piece{Timeline: 1, Start: 3 * segment, End: 4 * segment}).NeedsBase(300) {
		t.Error("a hole needs no base")
	}
	if !log.WithPiece(Piece{Timeline: 1, Start: 2 * segment, End: 3 * segment, Until: 110}).NeedsBase(300) {
		t.Error("a clock that was set back needs no base")
	}
	for start := 2 * segment; start < minReplay+2*segment; start += segment {
		log = log.WithPiece(Piece{Timeline: 1, Start: start, End: start + segment})
	}
	if !log.NeedsBase(300) {
		t.Error("a long replay needs no base")
	}
}

func TestNearlyFullPlaceGivesUpItsOldestBase(t *testing.T) {
	first := Base{Timeline: 1, Start: segment, End: segment + 1, Time: 10}
	second := Base{Timeline: 1, Start: 2 * segment, End: 2*segment + 1, Time: 30}
	old := Piece{Timeline: 1, Start: segment, End: 2 * segment, Until: 20}
	log := newLog(t, "", first, old, second, Piece{Timeline: 1, Start: 2 * segment, End: 2*segment + 9, Until: 40})
	expiry := copies.Expiry{Now: time.Unix(50, 0)}
	expired := ListExpired([]Log{log}, expiry, nil)
	if len(expired) > 0 {
		t.Errorf("with room, it removes %v", expired)
	}
	expiry.NearlyFull = map[string]bool{"b": true}
	expired = ListExpired([]Log{log}, expiry, nil)
	if len(expired) > 0 {
		t.Errorf("within a day, it removes %v", expired)
	}
	expiry.Now = expiry.Now.Add(24 * time.Hour)
	var got []string
	for _, o := range ListExpired([]Log{log}, expiry, nil) {
		got = append(got, o.Name[len(testID().Folder()):])
	}
	if !slices.Equal(got, []string{first.Name(), first.TarName(), old.Name()}) {
		t.Errorf("it removes %v", got)
	}
}

// The instance was lost before its new place had a base backup.
func TestLastWritesKeepTheirOnlyBase(t *testing.T) {
	log := newLog(t, "", Arrival{"shop", 5}, Base{Timeline: 1, Start: segment, End: segment + 1, Time: 10},
		Piece{Timeline: 1, Start: segment, End: segment + 9, Until: 20})
	later := Piece{Place: "c", Timeline: 1, Start: segment + 9, End: segment + 20, Until: 40}
	log = log.WithPiece(later)
	log.Objects = append(log.Objects, copies.Object{Place: "c", Name: testID().Folder() + later.Name()})
	expired := ListExpired([]Log{log}, copies.Expiry{Horizon: time.Unix(1e6, 0), Now: time.Unix(2e6, 0)}, map[string]int64{"shop": 15})
	if len(expired) > 0 {
		t.Errorf("it removes %v", expired)
	}
}
