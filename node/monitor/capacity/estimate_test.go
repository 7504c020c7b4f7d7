package capacity

import (
	"fmt"
	"slices"
	"testing"

	"meshnode/node/portable/api"
)

func steady(name string, cores float64, use api.UsageStep) Server {
	return Server{Name: name, Temporary: name[0] == 't',
		Usage: &api.LocalUsage{Cores: cores, Steps: slices.Repeat([]api.UsageStep{use}, Steps)}}
}

// fleet returns count four-core servers with the same usage.
func fleet(count int, use api.UsageStep) (all []Server) {
	for i := range count {
		all = append(all, steady(fmt.Sprint("web-", i+1), 4, use))
	}
	return all
}

func TestEstimate(t *testing.T) {
	type use = api.UsageStep
	joined := Server{Name: "t1", Temporary: true, Usage: &api.LocalUsage{Cores: 4}}
	front, low := steady("front", 1, use{Node: 0.9}), steady("web-3", 4, use{})
	tagged := func(name string, cores float64) Server {
		return steady(name, 4, use{Spread: cores, Restricted: map[string]api.Demand{"pool=web": {Spread: cores}}})
	}
	front.NoWorkers, low.LowMemory = true, true
	for name, c := range map[string]struct {
		servers []Server
		want    string // "wanted/present spare limit"
	}{
		"one idle server":                    {fleet(1, use{}), "1/1 0 none"},
		"one busy server":                    {fleet(1, use{Spread: 2.6}), "2/1 0 cpu"},
		"three at 65 %":                      {fleet(3, use{Spread: 2.6}), "4/3 0 cpu"},
		"two at 50 % do not survive a loss":  {fleet(2, use{Spread: 2}), "3/2 0 cpu"},
		"a server that joins changes no sum": {append(fleet(3, use{Spread: 2.6}), joined), "4/4 0 none"},
		"just not needed is not yet spare":   {fleet(4, use{Spread: 1.6}), "3/4 0 none"},
		"idle servers are spare":             {fleet(4, use{Spread: 0.1}), "1/4 3 none"},
		"warming up asks for none":           {fleet(3, use{Doubtful: 4}), "3/3 0 none"},
		"a slow database":                    {fleet(3, use{Doubtful: 0.1, WaitingApp: "shop"}), "1/3 0 waiting shop"},
		"a database that burns its server":   {fleet(1, use{Spread: 0.1, Fixed: 3.9}), "1/1 0 none"},
		"a database takes a busy app's room": {fleet(1, use{Spread: 1.2, Fixed: 2}), "2/1 0 cpu"},
		"so do other programs":               {fleet(1, use{Spread: 1.2, Others: 2}), "2/1 0 cpu"},
		"one worker on four cores":           {fleet(1, use{Spread: 1, BusyApp: "shop"}), "1/1 0 workers shop"},
		"the accepting server is full":       {append(fleet(2, use{Spread: 1}), front), "1/2 0 entry front"},
		"the last server that fits stays":    {append(fleet(3, use{}), tagged("t1", 0), tagged("t2", 0)), "4/5 1 none"},
		"the only server that fits is full":  {append(fleet(3, use{}), tagged("big", 3)), "5/4 0 cpu"},
		"and new servers do not fit":         {append(fleet(3, use{}), tagged("big", 3), steady("t1", 4, use{})), "2/5 0 none"},
		"a small app on a permanent server":  {append(fleet(1, use{}), tagged("admin", 0), steady("t1", 4, use{})), "1/3 2 none"},
		"memory":                             {append(fleet(2, use{}), low), "1/3 0 memory web-3"},
		"a silent server is not given up":    {append(fleet(3, use{}), Server{Name: "web-4"}), "2/4 0 none"},
		"new servers are as large as t1":     {[]Server{steady("web", 8, use{Spread: 6.5}), steady("t1", 2, use{})}, "5/2 0 cpu"},
	} {
		e := Estimate(c.servers, 0.6)
		got := fmt.Sprintf("%d/%d %d %s", e.Wanted, e.Servers, e.Spare, e.Limit)
		if e.LimitedBy != "" {
			got += " " + e.LimitedBy
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
	if e := Estimate([]Server{front}, 0.6); e != nil {
		t.Errorf("without workers: %+v", e)
	}
}

func TestFigureInWords(t *testing.T) {
	const want = "7.9 of 12 cores in use; without web-1 that would be 99 %; 1 more server needed (limit: cpu)"
	if got := Estimate(fleet(3, api.UsageStep{Spread: 2.5, Node: 0.14}), 0.6).String(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
