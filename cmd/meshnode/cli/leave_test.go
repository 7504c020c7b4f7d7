package cli

import (
	"strings"
	"testing"
	"testing/synctest"

	"meshnode/cmd/meshnode/servers"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// parseMembers builds a status from name:status:role words like "a:alive:voter".
func parseMembers(words string) (status api.Status) {
	for word := range strings.FieldsSeq(words) {
		parts := strings.Split(word, ":")
		status.Members = append(status.Members, api.MemberStatus{Node: parts[0], Status: parts[1], Role: parts[2]})
	}
	return status
}

func TestCostsMajority(t *testing.T) {
	for members, want := range map[string]bool{
		"a:alive:leader":                                                 false,
		"a:alive:leader b:alive:voter":                                   false,
		"a:alive:voter b:suspect:voter c:alive:leader":                   false,
		"a:alive:voter b:failed:voter c:alive:leader":                    true,
		"a:alive:leader b:failed:voter c:alive:voter d:alive:non-voter":  true,
		"a:alive:non-voter b:failed:voter c:alive:leader":                false,
		"a:alive:voter b:failed:voter c:alive:leader d:alive:voter e:x:": false,
	} {
		if got := servers.CostsMajority(parseMembers(members), "a"); got != want {
			t.Errorf("%s: got %t, want %t", members, got, want)
		}
	}
}

func TestLeaveWaitsForTheNamedServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := parseMembers("a:alive:leader b:alive:voter")
		for members, want := range map[string]struct {
			code   int
			output string
		}{
			"a:alive:leader":                            {exitDone, "b has left the cluster"},
			"a:alive:leader b:left:":                    {exitDone, "b has left the cluster"},
			"a:alive:leader b:left:non-voter":           {exitDone, "b has left the cluster"},
			"a:alive:leader b:failed:":                  {exitFailed, "b is down, and has not said that it has left"},
			"a:alive:voter b:left:voter c:failed:voter": {exitFailed, "there is no majority to remove its vote"},
		} {
			term := mockTerm(t, always(api.OpLeaveMember, api.None{}), always(api.OpStatus, before, before, parseMembers(members)))
			term.check(t, "leave b -wait 30s", want.code, want.output)
		}
		term := mockTerm(t, always(api.OpLeaveMember, api.None{}), always(api.OpStatus, before))
		term.check(t, "leave b -wait 20ms", exitFailed, "not waiting any longer for b to leave")
		term.check(t, "leave b -detach -json", exitDone, "\"left\": true,\n  \"stopped\": false")
	})
}

func TestLossesNeedConsentOnATerminal(t *testing.T) {
	reqs := make(requests, 4)
	term := mockTerm(t, always(api.OpStatus, shopStatus()), capture(reqs, api.OpDrain, api.Change{}),
		capture(reqs, api.OpLeaveMember, api.None{}), capture(reqs, api.OpLeave, api.None{}), capture(reqs, api.OpForceLeave, api.None{}),
		always(api.OpWorkers, []api.WorkerStatus{{App: "db", Node: "a", Status: api.WorkerReady},
			{App: "db", Node: "b", Status: api.WorkerStandby}}))
	for _, verb := range []string{"drain a", "leave a", "leave", "force-leave a"} {
		for _, c := range []struct {
			tty           bool
			flags, answer string
			code, changes int
		}{{true, "", "n\n", exitRefused, 0}, {true, "", "", exitRefused, 0}, {true, "", "Yes\n", exitDone, 1},
			{true, " -yes", "", exitDone, 1}, {false, "", "", exitDone, 1}} {
			term.typed, term.in = c.tty, strings.NewReader(c.answer)
			term.check(t, verb+" -detach"+c.flags, c.code, "warning: clients lose db, because only a serves it")
			if got := len(reqs.take()); got != c.changes {
				t.Errorf("%s, %+v: got %d changes", verb, c, got)
			}
		}
	}
	term.typed = true
	term.expect(t, "drain a -undo", exitDone, "a gets workers again\n", "")
	term.expect(t, "drain b -detach", exitDone, "b is being drained\n", "")
	term.check(t, "drain a -undo -json", exitDone, `"drained": false`)
}

func TestWhatOnlyOneServerHas(t *testing.T) {
	onA, single := spec.Placement{Nodes: []string{"a"}}, spec.Placement{Total: 1, Pinned: true}
	for _, c := range []struct {
		care   spec.Care
		placed map[string]int
		want   string
	}{
		{spec.Care{}, nil, ""},
		{spec.Care{Placement: onA}, nil, "web stops, because no other server may run it"},
		{spec.Care{Placement: spec.Placement{Nodes: []string{"c"}}}, nil, ""},
		{spec.Care{Placement: single}, map[string]int{"b": 1}, ""},
		{spec.Care{Placement: single}, map[string]int{"a": 1},
			"web is pinned to a, where its data is, and does not move to another server"},
		{spec.Care{Bundle: spec.Bundle{Project: "shop", SharedPaths: []string{"up", "db", "up"}}}, nil,
			"only a has what shop has written there to db, up; meshnode snapshot save keeps a copy; " +
				"to take it along: meshnode data move shop -to b"},
	} {
		app := spec.App{Care: c.care, Standing: spec.Standing{Placed: c.placed}}
		if got := strings.Join(listLostAppsAndData("a", shopStatus(), api.Apps{"web": app}, nil), "\n"); got != c.want {
			t.Errorf("%+v: got %q, want %q", app.Placement, got, c.want)
		}
	}
}
