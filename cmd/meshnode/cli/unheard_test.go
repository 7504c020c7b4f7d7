package cli

import (
	"context"
	"strings"
	"testing"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
)

func statusWithSilentServer() api.Route {
	members := []api.MemberStatus{{Node: "web-1", Status: "alive", Uptime: 9}, {Node: "web-2", Status: "alive"},
		{Node: "web-3", Status: "left"}}
	return always(api.OpStatus, api.Status{Members: members})
}

func TestUnknownIsNotEmpty(t *testing.T) {
	term := mockTerm(t, statusWithSilentServer(), always(api.OpRoutes, nil), always(api.OpEvents, nil), always(api.OpWorkers, nil),
		always(api.OpDescribe, api.Description{Unheard: []string{"web-2"}}), unavailable(api.OpCheckData))
	for _, line := range []string{"routes web", "routes web -json", "events", "list -node web-2", "describe web"} {
		term.check(t, line, exitDone, "no answer from web-2, so")
		for _, claim := range []string{"has had no request", "nothing has happened", "no workers\n"} {
			if strings.Contains(term.out.String(), claim) {
				t.Errorf("%s says: %s", line, term.out)
			}
		}
	}
	term.check(t, "describe web", exitDone, "the data of web cannot be checked")
}

func TestFailureOnALostServerCannotBeRead(t *testing.T) {
	routes := []api.SiteRoute{{App: "web", Route: "GET /", Failures: []stats.Failure{{Node: "web-2", RequestID: "7"}}}}
	logs := api.OpLogs.Handle(func(_ context.Context, _ api.LogQuery, emit func(api.LogLine) error) error {
		return emit(api.LogLine{Kind: api.KindUnreachable, Node: "web-2", Text: "it has left the cluster"})
	})
	term := mockTerm(t, statusWithSilentServer(), always(api.OpRoutes, routes), logs)
	term.check(t, "routes web /", exitFailed, "during the request 7 cannot be read: web-2 cannot be reached: it has left the cluster")
	if out := term.out.String(); strings.Contains(out, "nothing") || strings.Contains(out, "What the app printed") {
		t.Errorf("it says: %s", out)
	}
}
