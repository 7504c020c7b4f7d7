package traffic

import (
	"fmt"
	"testing"
	"time"
)

const seeds = 3

// summary is the mean of several runs.
type summary struct {
	good, refused, faultyShare float64
	p95                        time.Duration
	suspects                   int
}

func summarize(run Run, simulate func(Run) (*Result, int)) (s summary) {
	for run.Seed = range uint64(seeds) {
		r, suspects := simulate(run)
		s.good += r.SuccessRate() / seeds
		s.refused += float64(r.Refused) / float64(r.Sent) / seeds
		s.faultyShare += r.FaultyShare() / seeds
		s.p95, s.suspects = s.p95+r.P95()/seeds, max(s.suspects, suspects)
	}
	return s
}

func compare(s Scenario, run Run) (ours, haproxy summary) {
	return summarize(run, func(run Run) (*Result, int) { return RunMeshnode(s, run) }),
		summarize(run, func(run Run) (*Result, int) { return RunHAProxy(s, run), 0 })
}

func TestScenariosMeetTheirGoals(t *testing.T) {
	for _, s := range Scenarios() {
		for _, all := range []bool{false, true} {
			t.Run(fmt.Sprint(s.Name, "/all entries=", all), func(t *testing.T) {
				ours, haproxy := compare(s, Run{Length: 12 * time.Second, AllServers: all})
				if missed := s.Goal.Check(ours.good, haproxy.good, ours.p95, haproxy.p95); missed != "" {
					t.Errorf("%s: %+v, HAProxy %+v", missed, ours, haproxy)
				}
				fails := s.Fault == Errors ||
					s.Fault == OneBad ||
					s.Fault == Flaky ||
					s.Fault == Recover
				if fails != (ours.suspects > 0) {
					t.Errorf("%d suspects were named", ours.suspects)
				}
				if (s.Fault == Recover && ours.faultyShare < 0.25) ||
					((s.Fault == Errors || s.Fault == Flaky) && ours.faultyShare > 0.05) {
					t.Errorf("the faulty server has %.2f of the answers in the end", ours.faultyShare)
				}
			})
		}
	}
}

// These shapes tell the growth of the backlog from simpler detectors. One that compares arrivals with placements misses the slight
// overload, or takes the bursts for one.
func TestSlightOverloadIsToldFromABurst(t *testing.T) {
	for name, c := range map[string]struct {
		rate   func(time.Duration) float64
		length time.Duration
		good   float64 // at least
	}{
		"110 % load":           {flatRate(330), 40 * time.Second, 0.87},
		"200 % load for 1.5 s": {surgeRate(200, 600, 4000*ms, 5500*ms), 12 * time.Second, 0.9999},
	} {
		s, _ := Find("overload")
		s.rate = c.rate
		got := summarize(Run{Length: c.length}, func(run Run) (*Result, int) { return RunMeshnode(s, run) })
		if got.good < c.good {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestUnusualRuns(t *testing.T) {
	const usual, long = 12 * time.Second, 40 * time.Second
	for _, c := range []struct {
		scenario      string
		run           Run
		good, refused float64 // at least
	}{
		{"errors", Run{Length: usual, NoRetries: true, AllServers: true}, 0.99, 0},
		{"onebad", Run{Length: usual, NoRetries: true, AllServers: true}, 0.99, 0},
		{"route500", Run{Length: usual, NoRetries: true, AllServers: true}, 0.9999, 0},
		{"overload", Run{Length: long}, 0.63, 0.3},
		{"overload", Run{Length: usual, Lag: ms}, 0.62, 0.25}, // a worker must not idle while its next request travels
		{"overload", Run{Length: usual, Lag: ms, AllServers: true}, 0.62, 0.25},
		{"render", Run{Length: long, AllServers: true}, 0.56, 0.3},
		{"longpoll", Run{Length: usual, Lag: 3 * ms}, 0.9999, 0},
		{"database", Run{Length: usual, Lag: 10 * ms}, 0.9999, 0},
	} {
		s, _ := Find(c.scenario)
		got := summarize(c.run, func(run Run) (*Result, int) { return RunMeshnode(s, run) })
		if got.good < c.good || got.refused < c.refused {
			t.Errorf("%s, %+v: %+v", c.scenario, c.run, got)
		}
	}
}
