package history

import (
	"slices"
	"testing"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
)

func TestHistoryIsKeptForAWeek(t *testing.T) {
	begun, exists := time.Unix(1.8e9+1800, 0), func(string) bool { return true }
	first := New(begun)
	first.Advance(exists)
	first.AddRequests("shop", &stats.Requests{Classes: [5]uint64{1: 7}}, 0)
	for hours, want := range map[int][]int{0: {0}, 167: {167}, 168: nil, -2: nil} {
		next := New(begun.Add(time.Duration(hours)*time.Hour + time.Minute))
		next.Restore("shop", first.Save("shop"))
		next.Advance(exists)
		var ages []int
		for age, step := range next.Read(api.HistoryQuery{Step: time.Hour}) {
			if step.Requests != nil && step.Requests.Total() == 7 {
				ages = append(ages, age)
			}
		}
		if !slices.Equal(ages, want) {
			t.Errorf("after %d hours the requests have the ages %v", hours, ages)
		}
	}
}
