package cli

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/store/spec"
)

// request is a recorded API request: the app, node or project in its path, and its body or query.
type request struct {
	Subject string
	In      any
}

type requests chan request

// capture returns a route that records each request and always gives the same response.
func capture[In, Out any](to requests, op api.Operation[In, Out], response Out) api.Route {
	return op.Handle(func(_ context.Context, r api.Request, in In) (Out, error) {
		to <- request{r.Param("app") + r.Param("node") + r.Param("project"), in}
		return response, nil
	})
}

func (r requests) take() (all []request) {
	for len(r) > 0 {
		all = append(all, <-r)
	}
	return all
}

// expect checks the requests recorded since the last call.
func (r requests) expect(t *testing.T, line string, want ...request) {
	t.Helper()
	if d := cmp.Diff(want, r.take()); d != "" {
		t.Errorf("meshnode %s: requests (-want +got):\n%s", line, d)
	}
}

// shopStatus has a project of two apps, and an app that is a project by itself.
func shopStatus() api.Status {
	shop := api.Membership{Project: "shop"}
	return api.Status{Node: "a", Quorum: true, Members: []api.MemberStatus{{Node: "a", Status: "alive"}, {Node: "b", Status: "alive"}},
		Apps: []api.AppStatus{{App: "web", ID: 4, Membership: shop}, {App: "mailer", ID: 5, Membership: shop},
			{App: "blog", Membership: api.Membership{Project: "blog"}}}}
}

func TestFlagsArriveInRequests(t *testing.T) {
	reqs := make(requests, 16)
	term := mockTerm(t, always(api.OpStatus, shopStatus()), always(api.OpDescribe, api.Description{}),
		capture(reqs, api.OpEvents, nil), capture(reqs, api.OpAudit, api.Audit{}), capture(reqs, api.OpSendOrder, nil),
		capture(reqs, api.OpDrain, api.Change{}), capture(reqs, api.OpLeaveMember, api.None{}), capture(reqs, api.OpPromote, api.Change{}),
		capture(reqs, api.OpRollback, api.Change{}), capture(reqs, api.OpRollbackProject, api.Deployment{}),
		api.OpLogs.Handle(func(_ context.Context, q api.LogQuery, _ func(api.LogLine) error) error {
			reqs <- request{In: q}
			return nil
		}))
	const since = " -since 2026-01-31T12:00:00Z"
	at := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for line, want := range map[string]request{
		"events":                  {In: api.EventQuery{Lines: 50}},
		"events web -n 1":         {In: api.EventQuery{App: "web", Lines: 1}},
		"events" + since:          {In: api.EventQuery{Since: at, Lines: api.MaxEvents}},
		"events -n 7" + since:     {In: api.EventQuery{Since: at, Lines: 7}},
		"audit":                   {In: api.AuditQuery{Lines: 50}},
		"audit -n 7" + since:      {In: api.AuditQuery{Lines: 7, Since: at}},
		"logs all -n 0":           {In: api.LogQuery{MarksCut: true}},
		"logs -out -err":          {In: api.LogQuery{MarksCut: true, Lines: 15}},
		"logs -f -nostream":       {In: api.LogQuery{MarksCut: true, Lines: 15}},
		"logs -access":            {In: api.LogQuery{MarksCut: true, Lines: 15, Stream: api.StreamAccess}},
		"logs -grep x":            {In: api.LogQuery{MarksCut: true, Lines: 15, Grep: "x", Progress: true}},
		"logs -node b -worker 2":  {In: api.LogQuery{MarksCut: true, Lines: 15, Node: "b", Worker: "2"}},
		"logs -lines 3" + since:   {In: api.LogQuery{MarksCut: true, Lines: 3, Since: at}},
		"logs 5 -- blog mailer":   {In: api.LogQuery{MarksCut: true, Lines: 15, Apps: []string{"mailer", "blog"}}},
		"flush 5":                 {In: api.Order{What: api.OrderFlush, App: "mailer"}},
		"reloadLogs":              {In: api.Order{What: api.OrderReopen}},
		"signal hup all":          {In: api.Order{What: api.OrderSignal, Signal: "SIGHUP"}},
		"drain b -detach":         {"b", api.DrainRequest{}},
		"drain -undo b":           {"b", api.DrainRequest{Undo: true}},
		"leave b -detach":         {"b", api.None{}},
		"leave -node b -detach":   {"b", api.None{}},
		"promote 5 -detach":       {"mailer", api.None{}},
		"rollback web -detach":    {"web", api.RollbackRequest{}},
		"rollback blog -detach":   {"blog", api.RollbackRequest{}},
		"rollback blog 3 -detach": {"blog", api.RollbackRequest{Release: 3}},
		"rollback shop -detach":   {"shop", api.ProjectRollbackRequest{}},

		"rollback shop -force -detach": {"shop", api.ProjectRollbackRequest{Force: true}},
		"rollback blog -force -detach": {"blog", api.ProjectRollbackRequest{Force: true}},
	} {
		term.check(t, line, exitDone, "")
		reqs.expect(t, line, want)
	}
	for _, line := range []string{"events a b", "audit x", "drain", "drain a b", "drain a -- b", "leave -node=",
		"leave a -node b", "upgrade", "explain web -n 65", "explain web -client x", "deploy -canary 0", "deploy -canary 100%",
		"upgrade a b", "signal HUP", "rollback web 0", "rollback web 1 2", "logs -n -1", "logs -since -5m", "drain b -wait 0s", "env",
		"exec", "exec all", "exec web -json", "exec web ls -- -l", "change shop", "change -env A=1", "change shop -i 2",
		"change shop -only blog -env A=1", "set forward", "set forward=tls forward=plain", "set notify=x", "reload web -parallel 0",
		"reload web -settle -1s", "key rotate x", "whoami x", "version x"} {
		term.check(t, line, exitFailed, "see: meshnode help "+strings.Fields(line)[0])
		reqs.expect(t, line)
	}
	term.check(t, "logs -follow", exitFailed, "the node stopped sending logs")
	reqs.expect(t, "logs -follow", request{In: api.LogQuery{MarksCut: true, Lines: 15, Follow: true}})
	term.check(t, "rollback web -detach", exitDone, "only web goes back; for all apps of its project: meshnode rollback shop")
}

func TestSinceCountsBackFromNow(t *testing.T) {
	var f sinceFlag
	before := time.Now()
	if err := f.Set("10m"); err != nil || f.at.Before(before.Add(-10*time.Minute)) || time.Since(f.at) < 10*time.Minute {
		t.Errorf("got %v, %v; want ten minutes before %v", f.at, err, before)
	}
}

func TestChangeProposesTheAppsOfAProject(t *testing.T) {
	reqs := make(requests, 16)
	term := mockTerm(t, always(api.OpStatus, shopStatus()), capture(reqs, api.OpDeploy, api.Deployment{State: string(spec.Done)}),
		always(api.OpProgress, allReady()), always(api.OpWorkers, nil),
		api.OpDescribe.Handle(func(_ context.Context, r api.Request, _ api.None) (api.Description, error) {
			app := spec.App{Name: r.App, Dir: "/srv", Command: []string{"node", "/srv/a.js"}, Env: map[string]string{"OLD": "1"}}
			app.Project, app.Created = "shop", map[string]uint64{"mailer": 1, "web": 2}[r.App]
			return api.Description{App: app.WithDefaults()}, nil
		}))
	for flags, want := range map[string]struct {
		apps     string
		parallel int
	}{"": {"mailer web", 10}, "-only web -parallel 3": {"web", 3}, "-parallel 65": {"mailer web", 64}} {
		term.check(t, "change shop -env NEW=2 -settle 9s "+flags, exitDone, "")
		all := reqs.take()
		if len(all) != 1 {
			t.Fatalf("%q: got %d requests, want 1", flags, len(all))
		}
		r, _ := all[0].In.(api.DeployRequest)
		if r.Project != "shop" ||
			!r.SkipSteps ||
			r.Settle != 9 ||
			r.Parallel != want.parallel ||
			strings.Join(spec.NamesOf(r.Apps), " ") != want.apps {
			t.Errorf("%q: got %+v, want %+v of shop, without steps, settling for 9 s", flags, r, want)
		}
		for _, app := range r.Apps {
			if app.Env["OLD"] != "1" || app.Env["NEW"] != "2" {
				t.Errorf("%q: got %v for %s, want the old and the new variable", flags, app.Env, app.Name)
			}
		}
	}
}

func TestExecPassesCommandAndExitCode(t *testing.T) {
	reqs := make(requests, 4)
	term := mockTerm(t, always(api.OpStatus, shopStatus()),
		api.OpExec.Handle(func(_ context.Context, r api.Request, in api.ExecRequest) (api.Session[api.ExecResult], error) {
			reqs <- request{r.App, in}
			return func(_ context.Context, stdio api.Stdio) (api.ExecResult, error) {
				if _, err := stdio.Out.Write([]byte("out")); err != nil {
					return api.ExecResult{}, err
				}
				_, err := stdio.Err.Write([]byte("err"))
				return api.ExecResult{Code: 7 * len(in.Node)}, err
			}, nil
		}))
	term.expect(t, "exec 5 -node b -- ls -l", 7, "out", "err")
	reqs.expect(t, "exec 5", request{"mailer", api.ExecRequest{Node: "b", Command: [][]byte{[]byte("ls"), []byte("-l")}}})
}

func TestServersThatAreTooOldAreRefused(t *testing.T) {
	const remedy = "too old for this one; upgrade all servers to 0.1.0 first"
	reqs := make(requests, 4)
	upgrade, lowLevel := capture(reqs, api.OpUpgrade, api.Upgrade{}), always(api.OpProjects, api.Projects{Level: feature.Oldest - 1})
	term := mockTerm(t, upgrade, lowLevel, always(api.OpStatus, api.Status{}))
	term.touch(t, "shop/server.js", "bin/node*")
	term.check(t, "upgrade /new", exitRefused, remedy)
	term.check(t, "deploy shop", exitRefused, remedy)

	withMember := func(status string) *terminal {
		return mockTerm(t, upgrade, lowLevel, always(api.OpMatchProduction, api.KeptAnswer{}), always(api.OpUpgradeStatus, api.Upgrade{}),
			always(api.OpIdentify, api.Identity{}), always(api.OpStatus, api.Status{Members: []api.MemberStatus{{Status: status}}}))
	}
	withMember("alive").check(t, "upgrade /new", exitRefused, "another server runs a version of meshnode that is "+remedy)
	reqs.expect(t, "refused upgrades")
	withMember("failed").check(t, "upgrade /new", exitDone, "takes over") // its level may only be unknown
}

func TestUpgradeReportsItsEnd(t *testing.T) {
	reqs := make(requests, 4)
	begun := api.Upgrade{Version: "v2", Running: true}
	term := mockTerm(t, capture(reqs, api.OpUpgrade, begun), always(api.OpUpgradeStatus, begun, api.Upgrade{Version: "v2", Path: "/bin/m"},
		api.Upgrade{Version: "v1", Error: "it crashed"}), always(api.OpMatchProduction, api.KeptAnswer{}),
		always(api.OpStatus, api.Status{}), always(api.OpIdentify, api.Identity{}),
		always(api.OpProjects, api.Projects{Level: feature.Oldest}))
	const takesOver = "v2 is able to run here, and takes over\n"
	term.expect(t, "upgrade new", exitDone, "the node runs v2 from /bin/m\n", takesOver)
	reqs.expect(t, "upgrade new", request{In: api.UpgradeRequest{Path: term.dir + "/new"}})
	term.expect(t, "upgrade /new", exitRefused, "",
		takesOver+"meshnode: /new did not take over: it crashed; the previous binary keeps running (v1)\n")
	term.check(t, "upgrade /new -json", exitRefused, `"it crashed"`)
}

func TestEventsShowTheNewest(t *testing.T) {
	term := mockTerm(t, unavailable(api.OpDescribe), always(api.OpStatus, api.Status{}),
		always(api.OpEvents, nil, nil, nil, []api.Event{{ID: "1"}, {ID: "2"}, {ID: "3"}}))
	term.expect(t, "events", exitDone, "nothing has happened\n", "")
	term.expect(t, "events -json", exitDone, "", "")
	term.check(t, "events web", exitFailed, "this node is stopping")
	term.run(t, "events -n 1 -json")
	var got api.Event
	if err := json.Unmarshal(term.out.Bytes(), &got); err != nil || got.ID != "3" || strings.Count(term.out.String(), "\n") != 1 {
		t.Errorf("got %q, %v; want event 3 on one line", term.out, err)
	}
}

func TestListsSayThatTheyShowOnlyTheNewest(t *testing.T) {
	term := mockTerm(t, always(api.OpEvents, make([]api.Event, defaultEventCount)))
	if term.run(t, "events"); !strings.Contains(term.errs.String(), "only the newest 50 events") {
		t.Errorf("events says %q", term.errs)
	}
	term = mockTerm(t, always(api.OpAudit, api.Audit{Entries: make([]api.AuditEntry, 50)}))
	if term.run(t, "audit -since 24h"); !strings.Contains(term.errs.String(), "only the newest 50 entries") {
		t.Errorf("audit says %q", term.errs)
	}
}

func TestPM2FieldsOfAWorker(t *testing.T) {
	w := api.WorkerStatus{App: "web", ID: 4, Namespace: "shop", Worker: "2", Mode: "cluster", Restarts: 5, CPU: 1.5, Memory: 9, Uptime: 2.5}
	for status, word := range map[string]string{"ready": "online", api.WorkerStandby: "online", "starting": "launching",
		"draining": "stopping", "backoff": "waiting restart", "failed": "errored", "stopped": "stopped"} {
		w.Status = status
		want := []pm2Worker{{WorkerStatus: w, Name: "web", PMID: 4, Monit: pm2Monit{Memory: 9, CPU: 1.5},
			Env: pm2Env{Name: "web", Namespace: "shop", Status: word, ExecMode: "cluster_mode", Restarts: 5, Since: 7500, Instance: 2}}}
		if d := cmp.Diff(want, toPM2Workers([]api.WorkerStatus{w}, time.Unix(10, 0))); d != "" {
			t.Errorf("(-want +got):\n%s", d)
		}
	}
}
