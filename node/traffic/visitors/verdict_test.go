package visitors

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/address"
	"meshnode/node/traffic/nameserver"
)

func TestServerGetsVisitorsUnlessAnotherIsBetter(t *testing.T) {
	well, drained, lacking := facts{}, facts{isDrained: true}, facts{penalty: 2}
	alone, full := facts{penalty: 2, isCutOff: true}, facts{penalty: 256, isFull: true}
	for name, c := range map[string]struct {
		own    facts
		others []facts
		want   string
	}{
		"all are well":                         {well, []facts{well}, ""},
		"an app is down everywhere":            {lacking, []facts{lacking, lacking}, ""},
		"others reach its database":            {lacking, []facts{lacking, well}, api.VisitorsCutOff},
		"it is drained":                        {drained, []facts{well}, api.VisitorsDrained},
		"all are drained":                      {drained, []facts{drained}, ""},
		"only a drained one reaches all":       {drained, []facts{lacking}, ""},
		"it is worse than a drained one":       {lacking, []facts{drained}, api.VisitorsCutOff},
		"it has lost its link":                 {facts{hasLostLink: true}, []facts{lacking}, api.VisitorsNoLink},
		"it stops, and is alone":               {facts{isStopping: true}, nil, api.VisitorsStopping},
		"it is alone, and serves no site":      {alone, nil, api.VisitorsCutOff},
		"it is the last, and lacks an app":     {facts{penalty: address.MinorityPenalty | 256}, nil, ""},
		"it is full":                           {full, []facts{well}, api.VisitorsFull},
		"all are full":                         {full, []facts{full}, ""},
		"it is alone, and has all apps":        {well, nil, ""},
		"the majority is no better":            {alone, []facts{lacking}, ""},
		"its peers are of an older version":    {lacking, nil, ""},
		"the only better one is about to stop": {lacking, []facts{{isStopping: true}}, ""},
	} {
		var scores []uint32
		for _, f := range c.others {
			scores = append(scores, f.toScore())
		}
		got := findReason(c.own, scores)
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyPlannedWorkCountsAtOnce(t *testing.T) {
	j := judge{wasWell: true}
	start, lacking, better := time.Unix(1000, 0), facts{penalty: 2}, []uint32{0}
	var got []string
	for second, f := range []facts{lacking, lacking, {}, lacking, lacking, lacking, lacking, {}, {isDrained: true}} {
		got = append(got, j.decide(f, better, start.Add(time.Duration(second)*time.Second)))
	}
	if !slices.Equal(got, []string{"", "", "", "", "", "", api.VisitorsCutOff, "", api.VisitorsDrained}) {
		t.Errorf("got %q", got)
	}
}

// judgeSeconds has a server go through one state a second: '.' is well, 'c' cut off, 'l' without its public link, 'u' the same while no
// peer confirms it, 'i' isolated, and 'a' well while the others are gone. The result has an 'x' for each second without visitors.
func judgeSeconds(states string) (verdicts string) {
	j, start := judge{wasWell: true}, time.Unix(1_000_000, 0)
	for second, state := range states {
		now, others := start.Add(time.Duration(second)*time.Second), []uint32{0}
		f := facts{hasLostLink: state == 'l', isIsolated: state == 'i', isOnProbation: j.isOnProbation(now)}
		f.isUnprobed = state == 'l' || state == 'u'
		if state == 'c' {
			f.penalty = address.MinorityPenalty
		}
		if state == 'i' || state == 'a' {
			others = nil
		}
		if j.decide(f, others, now) == "" {
			verdicts += "."
		} else {
			verdicts += "x"
		}
	}
	return verdicts
}

func TestFlappingServerStaysOut(t *testing.T) {
	n := strings.Repeat
	for name, c := range map[string]struct{ states, want string }{
		"down for 7 s, up for 3 s": {n("ccccccc...", 9), "..." + n("x", 87)},
		"its public link":          {n("l.......", 9), n("x", 72)},
		"both networks":            {"iiii...iiii...", "....xxx....xxx"},
		"one fault":                {"ccccc" + n(".", 11), "..." + n("x", 11) + ".."},
		"a second one":             {"l" + n(".", 19) + "l" + n(".", 61), n("x", 10) + n(".", 10) + n("x", 60) + ".."},
		"a witness stalls":         {"luul" + n(".", 11), n("x", 13) + ".."},
		"one much later":           {"l" + n(".", 609) + "l" + n(".", 11), n("x", 10) + n(".", 600) + n("x", 10) + ".."},
		"the others are lost":      {"l..aaa", "xxx..."},
	} {
		got := judgeSeconds(c.states)
		if got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestMinorityYieldsToAMajorityThatIsAhead(t *testing.T) {
	lacksBlog := facts{penalty: address.Reach{Unserved: 1}.Penalty()}
	majority := api.VisitorReport{Score: lacksBlog.toScore(), Apps: 18, Index: 11}
	score, counts, _ := compareScore(api.VisitorReport{Score: scoreMinority, Apps: 7, Index: 10}, majority)
	if !counts || score != majority.Score {
		t.Errorf("got %d and %v", score, counts)
	}
}

func TestLostLinkNeedsAWitnessThatHearsOthers(t *testing.T) {
	witness := api.VisitorReport{Heard: []string{"b"}, Silent: []string{"self"}}
	for name, c := range map[string]struct {
		reports []api.VisitorReport
		want    bool
	}{
		"a witness":                    {[]api.VisitorReport{witness}, true},
		"no server hears another":      {[]api.VisitorReport{{Silent: []string{"b", "self"}}}, false},
		"only its own probes are lost": {[]api.VisitorReport{witness, {Heard: []string{"self"}}}, false},
	} {
		if hasLostLink("self", c.reports) != c.want {
			t.Errorf("%s: got %v", name, !c.want)
		}
	}
}

func TestIfNoServerIsWellThoseThatStayAreNamed(t *testing.T) {
	newCandidate := func(label string, state nameserver.State) candidate {
		return candidate{nameserver.Host{Label: label, Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}, state}
	}
	well, ill := newCandidate("well", nameserver.State{IsWell: true}), newCandidate("ill", nameserver.State{Score: 4})
	stopping := newCandidate("stopping", nameserver.State{Score: scoreStopping})
	for want, all := range map[string][]candidate{"well": {stopping, ill, well}, "illill": {ill, stopping, ill}, "stopping": {stopping}} {
		got := ""
		for _, c := range chooseServers(all) {
			got += c.Label
		}
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestAddressesOfServers(t *testing.T) {
	both := []string{"192.0.2.1", "2001:db8::1"}
	members := map[string]mesh.Member{
		"a": {Addr: "10.0.0.1:7946", PublicIPs: both},
		"b": {Addr: "10.0.0.2:7946", Tags: map[string]string{"ipv4": "192.0.2.2"}},
		"c": {Addr: "10.0.0.3:7946", PublicIPs: both, Tags: map[string]string{"ipv6": "off"}},
		"d": {Addr: "10.0.0.4:7946"},
		"f": {Addr: "10.0.0.6:7946", PublicIPs: both[1:]},
		"g": {Addr: "10.0.0.7:7946", PublicIPs: both[1:], Tags: map[string]string{"ipv4": "off"}},
		"e": {Addr: "10.0.0.5:7946", PublicIPs: both, Status: mesh.Left},
	}
	describe := func() (text string) {
		for _, h := range listHosts(members) {
			text += fmt.Sprint(h.name, h.addrs)
		}
		return text
	}
	public := describe()
	members = map[string]mesh.Member{"d": members["d"]}
	if public != "a[192.0.2.1 2001:db8::1]b[192.0.2.2]c[192.0.2.1]d[]f[]g[2001:db8::1]" || describe() != "d[10.0.0.4]" {
		t.Errorf("got %s, and in a private network %s", public, describe())
	}
}

func TestLargeClusterProbesASampleOfLivingServers(t *testing.T) {
	var hosts []host
	for i := range 100 {
		hosts = append(hosts, host{fmt.Sprint("web-", i), i%2 == 0, []netip.Addr{netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})}})
	}
	targets := pickTargets("web-0", hosts)
	if len(targets) != maxProbed ||
		slices.ContainsFunc(targets, func(t probeTarget) bool { return t.addr.As4()[3]%2 == 1 || t.node == "web-0" }) {
		t.Errorf("got %v", targets)
	}
}

func TestScoresCountOnlyForTheSameApps(t *testing.T) {
	own := api.VisitorReport{Score: 2, Apps: 7, Index: 10}
	for name, c := range map[string]struct {
		other           api.VisitorReport
		counts, isAhead bool
	}{
		"the same apps":               {api.VisitorReport{Apps: 7, Index: 9}, true, false},
		"it lacks the newest app":     {api.VisitorReport{Apps: 3, Index: 9}, false, false},
		"it serves a newer app":       {api.VisitorReport{Apps: 18, Index: 11}, true, true},
		"its newer app does not work": {api.VisitorReport{Score: 256, Apps: 18, Index: 11}, false, false},
	} {
		_, counts, isAhead := compareScore(own, c.other)
		if counts != c.counts || isAhead != c.isAhead {
			t.Errorf("%s: got %v and %v", name, counts, isAhead)
		}
	}
}

func TestServerWithoutIPv6NamesThatOfOthers(t *testing.T) {
	now, m := time.Unix(1000, 0), New(Options{Cluster: &cluster.View{Node: "self"}})
	var hosts []host
	for i, name := range []string{"self", "works", "broken"} {
		v4, v6 := netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), netip.MustParseAddr(fmt.Sprint("2001:db8::", i))
		hosts = append(hosts, host{name, true, []netip.Addr{v4, v6}})
		m.probed[probeTarget{name, v4}] = probeState{State: nameserver.State{HasIPv6: name == "works"}, heardAt: now}
	}
	got := ""
	for _, c := range m.listCandidates(hosts, nameserver.State{}, now) {
		got += fmt.Sprint(c.Addrs)
	}
	if got != "[192.0.2.0][192.0.2.1 2001:db8::1][192.0.2.2]" {
		t.Error(got)
	}
}

func TestServerThatWasFullReturnsAtOnce(t *testing.T) {
	j, start, full := judge{wasWell: true}, time.Unix(1000, 0), facts{penalty: 256, isFull: true}
	j.decide(full, []uint32{0}, start)
	reason := j.decide(full, []uint32{0}, start.Add(confirmTime))
	if reason != api.VisitorsFull || j.isOnProbation(start.Add(confirmTime+time.Second)) {
		t.Errorf("the reason is %q, and the probation %v", reason, j.probation)
	}
}
