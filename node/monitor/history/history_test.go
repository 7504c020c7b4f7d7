package history

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
)

func keepAll(string) bool { return true }

func TestEachResolutionHasTheSameRate(t *testing.T) {
	begun := time.Unix(1_800_000_137, 0)
	h, step := New(begun), stats.Requests{Classes: [5]uint64{1: 45, 4: 5}}
	step.Durations[stats.BucketOf(10*time.Millisecond)] = 50
	const steps = int(30 * time.Hour / Step)
	for i := range steps {
		h.Advance(keepAll)
		h.AddRequests("shop", &step, 10)
		h.AddMemory("shop", uint64(i)<<10)
		h.AddMemory("idle", 1<<20)
	}
	for size, want := range map[time.Duration]int{Step: 60, time.Minute: 60, 15 * time.Minute: 96} {
		server := h.Read(api.HistoryQuery{App: "shop", Step: size})
		points := Merge([][]api.LocalStep{server, server[:1], nil}, size, begun.Add(30*time.Hour))
		if newest := points[len(points)-1]; len(points) != want || newest.Requests != 20 || newest.Memory != uint64(steps-1)<<11 {
			t.Fatalf("%s: %d points, the newest %+v", size, len(points), newest)
		}
		for _, p := range points[:want-1] {
			if p.Requests != 10 ||
				p.Failed != 1 ||
				p.Slow != 2 ||
				p.P50 < 0.008 ||
				p.P50 > 0.012 {
				t.Fatalf("%s: %+v", size, p)
			}
		}
	}
	if h.Advance(func(app string) bool { return app == "idle" }); h.Last("shop", 1) != nil {
		t.Error("a deleted app has a history")
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	h, one, kept := New(time.Now()), stats.Requests{Classes: [5]uint64{1: 1}}, 0
	h.Advance(keepAll)
	for i := range 1024 {
		if h.AddMemory(fmt.Sprint(i), 1<<30); h.AddRequests(fmt.Sprint(i), &one, 0) {
			kept++
		}
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	size := int64(after.HeapAlloc - before.HeapAlloc)
	if t.Logf("1,024 apps: %d bytes", size); size > 12e6 || kept != MaxApps {
		t.Errorf("%d apps have a place, in %d bytes", kept, size)
	}
	for range evictAfterIdleSteps {
		h.Advance(keepAll)
	}
	if !h.AddRequests("1000", &one, 0) {
		t.Error("no idle app gives way")
	}
}

func TestLastStepsAndSumOfApps(t *testing.T) {
	h, want := New(time.Unix(1_800_000_000, 0)), stats.Requests{Overdue: 2, Time: stats.Phases{Queue: 1, Worker: 2, Client: 3}}
	for range 2 {
		h.Advance(keepAll)
		want.Classes[1]++
		h.AddRequests("a", &want, 0)
	}
	if got := h.Last("a", 5); len(got) != 2 || got[0] != want || got[1].Total() != 1 {
		t.Errorf("got %+v, want two steps, the first %+v", got, want)
	}
	h.AddMemory("a", 2<<20)
	h.AddMemory("a", 1<<20)
	h.AddMemory("b", 1<<20)
	if got := h.Read(api.HistoryQuery{Step: time.Minute}); got[0].Memory != 3<<20 {
		t.Errorf("got %+v, want the sum of the peaks", got)
	}
	if h.Advance(func(string) bool { return false }); h.tracked != 0 {
		t.Error("a deleted app keeps its place")
	}
}
