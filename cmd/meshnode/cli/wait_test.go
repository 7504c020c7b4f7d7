package cli

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// always returns a route that responds with each value in turn, then repeats the last one.
func always[In, Out any](op api.Operation[In, Out], values ...Out) api.Route {
	var calls atomic.Int64
	return op.Handle(func(context.Context, api.Request, In) (Out, error) {
		return values[min(int(calls.Add(1)), len(values))-1], nil
	})
}

// unavailable returns a route that always reports the node as unavailable.
func unavailable[In, Out any](op api.Operation[In, Out]) api.Route {
	return op.Handle(func(context.Context, api.Request, In) (none Out, _ error) {
		return none, api.Errorf(api.CodeUnavailable, "", "this node is stopping")
	})
}

// check runs a command line and checks its exit code and a substring of its output.
func (term *terminal) check(t *testing.T, line string, code int, want string) {
	t.Helper()
	if got := term.run(t, line); got != code || !strings.Contains(term.out.String()+term.errs.String(), want) {
		t.Errorf("%s: exit code %d, want %d and %q\n%s%s", line, got, code, want, term.out, term.errs)
	}
}

func allReady() api.Progress {
	return api.Progress{Done: true, Nodes: []api.NodeProgress{done("a", 1)}}
}

func justStarted() api.Route {
	return always(api.OpWorkers, []api.WorkerStatus{{App: "web", PID: 1, Status: api.WorkerReady}})
}

func TestDeploymentWithoutAnyAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term := mockTerm(t, always(api.OpPromote, api.Change{Deployment: 9}), unavailable(api.OpDeployment))
		term.check(t, "promote web -wait 20ms", exitFailed, "web: not done after 20ms")
		term.check(t, "promote web -wait 20ms -json", exitFailed, `"failed"`)
	})
}

func TestWayBackThatIsNotSeenToItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, why := range []string{api.CancelReason, "no database"} {
			back := api.Deployment{ID: 9, State: string(spec.RolledBack),
				Apps: []api.DeploymentItem{{App: "web", State: string(spec.RolledBack), Why: why}}}
			term := mockTerm(t, always(api.OpRollback, api.Change{Deployment: 9}), always(api.OpDeployment, back),
				unavailable(api.OpProgress))
			term.check(t, "rollback web 1 -wait 300ms", exitFailed, "web: not done after 300ms")
		}
	})
}

func TestStopWhileWorkersSettle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term := mockTerm(t, always(api.OpReload, api.Change{Alone: true, Goal: api.GoalStarted}), justStarted(),
			always(api.OpDescribe, api.Description{}), always(api.OpProgress, allReady(), api.Progress{Goal: api.GoalStopped}))
		term.check(t, "reload web -settle 1m -wait 2s", exitFailed, "web: was stopped meanwhile")
	})
}

// Progress that predates the change is ignored, because the client may have switched to a server that lags behind.
func TestGoalFromBeforeTheChange(t *testing.T) {
	before, after := api.Progress{Done: true, Goal: api.GoalStopped, Since: 6}, allReady()
	term := mockTerm(t, always(api.OpReload, api.Change{Index: 7, Goal: api.GoalStarted}), always(api.OpProgress, before, after))
	term.check(t, "reload web", exitDone, "1 of 1 worker ready on 1 node")
}

func TestDrainThatIsUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		statusAt := func(index uint64) api.Status {
			return api.Status{Index: 8, Members: []api.MemberStatus{{Node: "n2", AppliedIndex: index}}}
		}
		drain, busy := always(api.OpDrain, api.Change{Index: 7}), always(api.OpWorkers, []api.WorkerStatus{{Node: "n2"}})
		mockTerm(t, drain, busy, always(api.OpStatus, statusAt(8))).check(t, "drain n2 -wait 2s", exitFailed, "was undone meanwhile")
		// The command waits for a server that has not applied the drain yet.
		mockTerm(t, drain, busy, always(api.OpStatus, statusAt(6))).check(t, "drain n2 -wait 50ms", exitFailed, "not done after 50ms")
	})
}

func TestSettleLongerThanWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term := mockTerm(t, always(api.OpReload, api.Change{Alone: true}), justStarted(), always(api.OpDescribe, api.Description{}),
			always(api.OpProgress, allReady()))
		term.check(t, "reload web -settle 15s -wait 300ms", exitFailed, "web: not done after 300ms")
		term.check(t, "reload web -settle 300ms -wait 300ms", exitDone, "1 of 1 worker ready on 1 node")
		term.check(t, "reload web -wait 300ms", exitDone, "1 of 1 worker ready on 1 node")
	})
}

// The leader waits for a deployment's workers to settle, and the default settle time does not count against -wait.
func TestDefaultSettleOfADeploymentIsNotCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var settled atomic.Int64
		d := api.Deployment{ID: 9, State: string(spec.Running), Apps: []api.DeploymentItem{{App: "web", State: string(spec.Running)}}}
		finished := api.Deployment{ID: 9, State: string(spec.Done), Apps: []api.DeploymentItem{{App: "web", State: string(spec.Done)}}}
		term := mockTerm(t, always(api.OpStatus, api.Status{Apps: []api.AppStatus{{App: "web"}}}), always(api.OpProgress, allReady()),
			always(api.OpDescribe, api.Description{App: spec.App{Name: "web", Command: []string{"web"}, Dir: "/"}}),
			api.OpDeploy.Handle(func(_ context.Context, _ api.Request, r api.DeployRequest) (api.Deployment, error) {
				settled.Store(time.Now().Add(time.Duration(r.Settle*float64(time.Second)) + 100*time.Millisecond).UnixNano())
				return d, nil
			}),
			api.OpDeployment.Handle(func(context.Context, api.Request, api.None) (api.Deployment, error) {
				if time.Now().UnixNano() < settled.Load() {
					return d, nil
				}
				return finished, nil
			}))
		term.check(t, "change web -env A=1 -wait 1s", exitDone, "1 of 1 worker ready")
		term.check(t, "change web -env A=1 -wait 100ms -settle 4s", exitFailed, "not done after 100ms")
	})
}

func TestInterruptWhileWorkersSettle(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	term := mockTerm(t, always(api.OpReload, api.Change{Alone: true}), justStarted(), always(api.OpProgress, allReady()),
		api.OpDescribe.Handle(func(context.Context, api.Request, api.None) (api.Description, error) {
			cancel()
			return api.Description{}, nil
		}))
	code := term.execute(ctx, []string{"reload", "web"})
	if code != exitFailed || term.out.Len() > 0 || !strings.Contains(term.errs.String(), "web: not waiting any longer") {
		t.Errorf("exit code %d\n%s%s", code, term.out, term.errs)
	}
}

// crashLoop returns a describe route for an app whose exit list is full. The third response has one newer exit.
func crashLoop() api.Route {
	var exits []api.Exit
	for i := range int64(51) {
		exits = slices.Insert(exits, 0, api.Exit{Time: time.Unix(i, 0).UTC(), Node: "a", Failed: true, Reason: "no database"})
	}
	before := api.Description{Exits: exits[1:]}
	return always(api.OpDescribe, before, before, api.Description{Exits: exits[:50]})
}

func TestFailureInALongCrashLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term := mockTerm(t, always(api.OpReload, api.Change{Alone: true}), justStarted(), crashLoop(), always(api.OpProgress, allReady()))
		term.check(t, "reload web -settle 2s", exitFailed, "its workers fail after they were ready (a: no database)")
	})
}

func TestStartOfAnAppInACrashLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		neverAllReady := api.Progress{Nodes: []api.NodeProgress{working("a", 1, 3)}}
		for _, p := range []api.Progress{allReady(), neverAllReady} {
			term := mockTerm(t, always(api.OpStatus, api.Status{Apps: []api.AppStatus{{App: "web"}}}), justStarted(), crashLoop(),
				always(api.OpProgress, p))
			term.check(t, "start web -wait 5s", exitFailed, "its workers fail after they were ready (a: no database)")
		}
	})
}

func TestUnchangedAppWithoutAnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term := mockTerm(t, always(api.OpStatus, api.Status{Apps: []api.AppStatus{{App: "web"}}}), unavailable(api.OpProgress),
			always(api.OpDescribe, api.Description{}))
		term.check(t, "start web -wait 50ms", exitFailed, "web: not done after 50ms")
	})
}

func TestRollbackNamesTheFiles(t *testing.T) {
	term := mockTerm(t, always(api.OpRollback, api.Change{App: "web", Release: 4}), always(api.OpProgress, allReady()),
		always(api.OpReleases, []api.Release{{Release: 4, Deployed: &api.Deployed{Bytes: 3 << 19, By: "root"}}}))
	term.check(t, "rollback web 2", exitDone, "web: release 4 has the files of an earlier deploy (1.5MiB by root)")
}
