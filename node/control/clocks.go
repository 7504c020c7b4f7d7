package control

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"meshnode/node/portable/api/findings"

	"meshnode/node/portable/api"
)

// clocksApart is how far the clocks of two servers may be apart before that is worth a word: what is asked of a server may take half a second.
const clocksApart = 2 * time.Second

// atOnce has the clocks in all answers show one moment, this one.
func atOnce(all map[string]api.LocalStatus, said map[string]time.Time) {
	for node, l := range all {
		if !l.Time.IsZero() {
			l.Time = l.Time.Add(time.Since(said[node]))
			all[node] = l
		}
	}
}

func clockWarnings(all map[string]api.LocalStatus) []api.Warning {
	clocks := make(map[string]time.Time, len(all))
	for node, l := range all {
		clocks[node] = l.Time
	}
	return WrongClocks(clocks)
}

// WrongClocks says whose clock is wrong, by what those of the servers show at one moment; zero = unknown. Nobody here knows what time it is: where most
// agree, the others are wrong.
func WrongClocks(clocks map[string]time.Time) []api.Warning {
	var shown []time.Time
	var nodes []string
	for _, node := range slices.Sorted(maps.Keys(clocks)) {
		if t := clocks[node]; !t.IsZero() {
			shown, nodes = append(shown, t), append(nodes, node)
		}
	}
	if len(nodes) < 2 {
		return nil
	}
	sorted := slices.SortedFunc(slices.Values(shown), time.Time.Compare)
	middle := sorted[(len(sorted)-1)/2]
	var wrong []api.Warning
	for i, t := range shown {
		if off := wall(t).Sub(wall(middle)); off.Abs() > clocksApart {
			wrong = append(wrong, findings.ClockWrong.New(findings.About{}, nodes[i], offOthers(off)))
		}
	}
	if 2*len(wrong) >= len(nodes) {
		apart := wall(sorted[len(sorted)-1]).Sub(wall(sorted[0]))
		return []api.Warning{findings.ClocksApart.New(findings.About{Nodes: nodes}, inWords(apart))}
	}
	return wrong
}

// wall is a time without what this process has measured: two clocks are compared, and no time that has passed.
func wall(t time.Time) time.Time { return t.Round(0) }

func offOthers(off time.Duration) string {
	if off < 0 {
		return inWords(-off) + " behind the others'"
	}
	return inWords(off) + " ahead of the others'"
}

// inWords is a duration to be read; nobody counts the hours of ten years.
func inWords(d time.Duration) string {
	const day = 24 * time.Hour
	if d = d.Round(time.Second); d < 2*day {
		return d.String()
	}
	return fmt.Sprintf("%d days", d.Round(day)/day)
}
