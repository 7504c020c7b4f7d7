package stats

import (
	"testing"
	"time"
)

func TestWindowsKeepTheAgeOfRequests(t *testing.T) {
	var table RouteTable
	count := func(status int) {
		table.Count(&Request{Method: []byte("GET"), Path: []byte("/cart"), Status: status, HadWorker: true})
	}
	count(500)
	for range 2*ticksPerWindow + 2 {
		table.Advance()
	}
	count(200)
	now := time.Now()
	got := table.ListWindows(now)
	if len(got) != 2 ||
		got[0].Route != "GET /cart" ||
		got[0].Counts.Outcomes != (Outcomes{1, 0}) ||
		!got[0].End.Equal(now) ||
		got[1].Counts.Outcomes != (Outcomes{1, 1}) ||
		now.Sub(got[1].End) != 6*time.Minute ||
		len(got[0].Failures)+len(got[1].Failures) != 1 {
		t.Errorf("got %+v, want a success now, and one failure in a window that ended 6 minutes ago", got)
	}
}
