package stats

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestEachDurationLiesWithinItsBucket(t *testing.T) {
	for i := range Buckets - 1 {
		if BucketOf(Bound(i)) != i || BucketOf(Bound(i)+1) != i+1 {
			t.Errorf("bucket %d ends at %s, which is in %d; a longer time is in %d", i, Bound(i), BucketOf(Bound(i)), BucketOf(Bound(i)+1))
		}
	}
	if BucketOf(-1) != 0 || BucketOf(1<<62) != Buckets-1 {
		t.Error("a duration outside of all buckets is not in the nearest one")
	}
}

func TestQuantilesOfMergedServers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var all []time.Duration
	var merged Requests
	for _, mean := range []time.Duration{time.Millisecond, 30 * time.Millisecond, time.Second} {
		var c Counter
		for range 5000 {
			d := time.Duration(random.ExpFloat64() * float64(mean))
			all = append(all, d)
			c.Count(200, d/2, d-d/2, 0)
		}
		recent := c.TakeRecent()
		merged.Add(&recent)
		if again, total := c.TakeRecent(), c.Totals(); again.Total() != 0 || total.Total() != 5000 {
			t.Fatalf("%d requests are recent again, of %d", again.Total(), total.Total())
		}
	}
	slices.Sort(all)
	for _, share := range []float64{0.5, 0.9, 0.99} {
		got, want := merged.Durations.Quantile(share), all[int(share*float64(len(all)))]
		if (got - want).Abs() > want/10 {
			t.Errorf("quantile %v is %s, want %s", share, got, want)
		}
	}
}

func BenchmarkCount(b *testing.B) {
	var c Counter
	for b.Loop() {
		c.Count(200, time.Microsecond, time.Millisecond, 0)
		c.CountServed()
	}
}

func TestCounterKeepsEachKindApart(t *testing.T) {
	var c Counter
	c.Count(499, time.Second, 2*time.Second, 3*time.Second)
	c.CountOverdue()
	c.TakeRecent()
	c.CountRefused(503)
	c.CountServed()
	c.CountCause("full")
	report := Requests{Classes: [5]uint64{1: 2}, Durations: Histogram{2}, Time: Phases{Worker: 1}, Overdue: 1}
	c.AddReport(&report)
	got := c.Totals()
	c.CountCause("full")
	if got.Classes != [5]uint64{0, 2, 0, 1, 1} ||
		got.Failed() != 1 ||
		got.Served != 3 ||
		got.Overdue != 2 ||
		got.Causes["full"] != 1 {
		t.Errorf("got %+v", got)
	}
	if m := got.Mean(); int(m.Queue*30+.5) != 10 || int(m.Worker*30+.5) != 30 || int(m.Client*30+.5) != 30 {
		t.Errorf("got the mean %+v, want a third of 1, 3 and 3 seconds", m)
	}
	known := got.WithOverdue()
	if got.Durations[BucketOf(6*time.Second)] != 1 || known.CountFrom(BucketOf(OverdueTime)+1) != 2 || known[0] != 2 {
		t.Errorf("got the durations %v, known %v", got.Durations, known)
	}
	if !report.IsPlausible() || got.IsPlausible() {
		t.Error("a worker's report may hold the worker's time, and no other")
	}
}
