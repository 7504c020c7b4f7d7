package databases

import (
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

func TestDecideSwitchover(t *testing.T) {
	standby := memberFacts{node: "b", isUp: true, isStandby: true}
	drained := memberFacts{node: "c", isUp: true, isStandby: true, isDrained: true}
	for name, c := range map[string]struct {
		primary    memberFacts
		others     []memberFacts
		isStopping bool
		want       string
	}{
		"healthy":                   {memberFacts{isSelf: true}, []memberFacts{standby}, false, ""},
		"absent":                    {memberFacts{isAbsent: true}, []memberFacts{standby}, false, "b"},
		"hanging":                   {memberFacts{isSelf: true, isHanging: true}, []memberFacts{standby}, false, "b"},
		"stopping":                  {memberFacts{isSelf: true}, []memberFacts{standby}, true, "b"},
		"drained":                   {memberFacts{isSelf: true, isDrained: true}, []memberFacts{standby}, false, "b"},
		"another node stops":        {memberFacts{}, []memberFacts{standby}, true, ""},
		"a standby is absent":       {memberFacts{}, []memberFacts{{node: "c", isAbsent: true}, standby}, false, ""},
		"the drained one is last":   {memberFacts{isAbsent: true}, []memberFacts{drained, standby}, false, "b"},
		"urgent, to a drained one":  {memberFacts{isAbsent: true}, []memberFacts{drained}, false, "c"},
		"both are drained":          {memberFacts{isSelf: true, isDrained: true}, []memberFacts{drained}, false, ""},
		"no standby is synchronous": {memberFacts{isAbsent: true}, []memberFacts{{node: "b", isUp: true}}, false, ""},
		"the standby is down":       {memberFacts{isAbsent: true}, []memberFacts{{node: "b", isStandby: true}}, false, ""},
	} {
		c.primary.node, c.primary.isPrimary = "a", true
		got := decideSwitchover(append(c.others, c.primary), c.isStopping)
		if got.to != c.want || (got.from == "a") != (c.want != "") {
			t.Errorf("%s: %+v, want it to %q", name, got, c.want)
		}
	}
}

func newShare(name string, connections, mib uint64) (s share) {
	s.Name, s.App, s.Usage = name, name, engine.Usage{OwnConnections: connections, MaxConnections: 100, Bytes: mib << 20}
	return s
}

func TestPlanLimitsLeavesConnectionsToTheOthers(t *testing.T) {
	for name, c := range map[string]struct {
		others []share
		want   int
	}{
		"alone":                         {nil, engine.NoLimit},
		"beside an idle one":            {[]share{newShare("b", 0, 0)}, 85},
		"beside many idle ones":         {slices.Repeat([]share{newShare("b", 0, 0)}, 9), 85},
		"beside one in use":             {[]share{newShare("b", 20, 0)}, 65},
		"a stage lets the other double": {[]share{newShare("b", 15, 0)}, 55},
		"never below an equal share":    {[]share{newShare("b", 90, 0)}, 47},
		"never below its use":           {slices.Repeat([]share{newShare("b", 1, 0)}, 150), 10},
	} {
		own := newShare("a", 10, 0)
		own.isStage = strings.HasPrefix(name, "a stage")
		got := planLimits(own, append(c.others, own), 0, 0).ConnectionLimit
		if got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestPreviewsGetHalfOfTheConnectionsAtMost(t *testing.T) {
	preview := newShare("a", 0, 0)
	preview.Preview = "preview.0123456789ab"
	for _, count := range []int{1, 5, 30} {
		all := append(slices.Repeat([]share{preview}, count), newShare("production", 0, 0))
		limit := planLimits(preview, all, 0, 0).ConnectionLimit
		if limit < 1 || limit*count > int(preview.MaxConnections)/2 {
			t.Errorf("each of %d previews gets %d of %d connections", count, limit, preview.MaxConnections)
		}
	}
}

func TestPlanLimitsBoundsTemporaryFiles(t *testing.T) {
	for _, c := range []struct{ before, freeMiB, want uint64 }{
		{0, 2000, 1000}, {900, 2000, 900}, {400, 2000, 1000}, {1600, 2000, 1000}, {1000, 1, 200},
	} {
		own := newShare("a", 0, 0)
		own.TempMiB = c.before
		got := planLimits(own, []share{own, newShare("b", 0, 0)}, c.freeMiB<<20, 4000<<20).TempMiB
		if got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestFindCulpritNamesWhatHasGrownMost(t *testing.T) {
	for name, c := range map[string]struct {
		later   []share
		after   time.Duration
		wasFull bool
		want    string
	}{
		"not the largest":       {[]share{newShare("big", 0, 9050), newShare("small", 0, 500)}, time.Minute, true, "small"},
		"across two periods":    {[]share{newShare("big", 0, 9000), newShare("small", 0, 500)}, growthPeriod + time.Minute, true, "small"},
		"the disk was not full": {[]share{newShare("big", 0, 9000), newShare("small", 0, 500)}, time.Minute, false, ""},
		"none has grown":        {[]share{newShare("big", 0, 8000), newShare("small", 0, 11)}, time.Minute, true, ""},
		"logs have filled it":   {[]share{newShare("big", 0, 9100), newShare("small", 0, 10)}, time.Minute, true, ""},
		"alone":                 {[]share{newShare("small", 0, 500)}, time.Minute, true, ""},
	} {
		var guard diskGuard
		guard.findCulprit([]share{newShare("big", 0, 9000), newShare("small", 0, 10)}, 1000<<20, firstNight())
		guard.wasFull.Store(c.wasFull)
		now := firstNight().Add(c.after)
		got := []string{guard.findCulprit(nil, 0, now), guard.findCulprit(c.later, 0, now), guard.findCulprit(c.later, 0, now)}
		if !slices.Equal(got, []string{"", c.want, ""}) {
			t.Errorf("%s: %q while PostgreSQL is down, back, and afterwards; want %q once", name, got, c.want)
		}
	}
}

func TestJudgeShareNamesTheOneThatUsesMost(t *testing.T) {
	for name, c := range map[string]struct {
		connections, freeGiB uint64
		limit                int
		code, want           string
	}{
		"enough of all":   {50, 50, 50, "", ""},
		"the disk":        {50, 1, 50, findings.DatabaseDisk.Code, "large uses most"},
		"all connections": {90, 50, 50, findings.DatabaseConnections.Code, "busy uses most"},
		"its own limit":   {50, 50, 10, findings.DatabaseConnections.Code, "9 of the 10"},
	} {
		own := newShare("own", 9, 10)
		own.Connections, own.ConnectionLimit = c.connections, c.limit
		found := judgeShare(own, []share{newShare("large", 1, 900), own, newShare("busy", 40, 1)}, c.freeGiB<<30, 100<<30)
		got := append(found, api.Warning{})[0]
		if len(found) > 1 || got.Code != c.code || !strings.Contains(got.What, c.want) {
			t.Errorf("%s: %+v", name, found)
		}
	}
}
