package rollout

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestNodeGoesAwayWhileWaiting(t *testing.T) {
	err := wrapWaitError("api", &connect.DialError{Path: "/s", Err: context.DeadlineExceeded})
	want := "api: the change is made, but its progress is unknown: the node cannot be reached at /s: context deadline exceeded"
	if err.Error() != want {
		t.Error(err)
	}
}

func TestTheSameReasonIsSaidOnce(t *testing.T) {
	fails := func(node, why string) api.NodeProgress {
		return api.NodeProgress{Node: node, Want: 1, State: api.StateFailed, Error: why}
	}
	_, err := outcomeFromNodes(Outcome{App: "api", Nodes: []api.NodeProgress{fails("a", "no database"), fails("b", "no file"),
		fails("c", "no database")}})
	if want := "api: does not run (a, c: no database; b: no file); look with: meshnode logs api"; err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}

// A request to an unreachable server uses up the whole timeout, but is retried because the next one may reach another server.
func TestSilentServerIsAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		responses := func(yield func(bool, error) bool) {
			time.Sleep(maxOutage + time.Second)
			_ = yield(false, context.DeadlineExceeded) && yield(true, nil)
		}
		if err := WatchUntil(t.Context(), responses, func(done bool) bool { return done }); err != nil {
			t.Error(err)
		}
	})
}

func TestReachText(t *testing.T) {
	for addrs, want := range map[string]string{
		"":                              "it listens on no port",
		":3000":                         "",
		"0.0.0.0:3000":                  "",
		"10.0.0.1:3000":                 "",
		"example.com:80":                "",
		"[::]:3000":                     "",
		"127.0.0.1:3000":                "programs on every server of the cluster reach it at 127.0.0.1:3000;",
		"[::1]:3000":                    "programs on every server of the cluster reach it at [::1]:3000;",
		"localhost:3000":                "programs on every server of the cluster reach it at localhost:3000;",
		"127.0.0.1:53/udp":              "programs on every server of the cluster reach it at 127.0.0.1:53/udp;",
		"127.0.0.1:3000 127.0.0.1:3001": "programs on every server of the cluster reach it at 127.0.0.1:3000, 127.0.0.1:3001;",
		"127.0.0.1:3000 :3001":          "",
	} {
		var d api.Description
		d.App.Standing, d.App.Command = spec.Standing{Learned: strings.Fields(addrs)}, []string{"node", "/server.js"}
		if got := describeAccess(d); !strings.HasPrefix(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: %q, want %q", addrs, got, want)
		}
	}
	d := api.Description{App: spec.App{Command: []string{"python3", "/app.py"}}}
	if got := describeAccess(d); !strings.HasPrefix(got, "if it listens on a port, its connections are not balanced") {
		t.Errorf("a program that may hold a port itself: %q", got)
	}
	if d.App.Web.Hosts = []string{"shop.test"}; describeAccess(d) != "" {
		t.Errorf("a site: %q", describeAccess(d))
	}
	if d.App.Learned, d.App.Web.OwnPortClosed = []string{":3000"}, true; describeAccess(d) != "" {
		t.Errorf("a site that has closed its own port: %q", describeAccess(d))
	}
}

func TestPortionsFitIntoOneCommand(t *testing.T) {
	large := spec.App{Dir: strings.Repeat("x", 120<<10)}
	for _, c := range []struct {
		apps []spec.App
		want []int
	}{{make([]spec.App, spec.MaxItems+1), []int{spec.MaxItems, 1}}, {slices.Repeat([]spec.App{large}, 5), []int{2, 2, 1}}} {
		var got []int
		for _, part := range planning.SplitBySize(c.apps) {
			got = append(got, len(part))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("got portions of %v apps, want %v", got, c.want)
		}
	}
}

func TestFormerReleaseThatDoesNotStartAgain(t *testing.T) {
	refusal := &api.Refusal{Release: 3, Kept: 2, Node: "a", Reason: "exited with code 1"}
	stuck := api.NodeProgress{Node: "a", Want: 2, Release: 3, State: api.StateFailed, Error: "no file"}
	_, err := outcomeFromNodes(Outcome{App: "api", Release: 3, Refused: refusal, Nodes: []api.NodeProgress{stuck}})
	want := "api: release 3 is refused (a: exited with code 1), and release 2 does not start again (a: no file); " +
		"it is tried until it does, look with: meshnode describe api"
	if err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}

type recorder struct{ lines []string }

func (r *recorder) Note(text string)        { r.lines = append(r.lines, text) }
func (*recorder) Deployment(api.Deployment) {}
func (r *recorder) Outcome(o Outcome, failure error) error {
	if failure == nil {
		r.Note(o.Text())
	}
	return nil
}

func TestInterruptAfterAStep(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var seen recorder
	r := Runner{Client: api.NewClient(func(context.Context) (net.Conn, error) { return nil, io.EOF }), Observer: &seen,
		Limits: Limits{Wait: time.Minute}}
	r.followDeployment(ctx, api.Deployment{ID: 9, Apps: []api.DeploymentItem{
		{App: "migrate", Step: true, State: string(spec.Done), Release: 2}, {App: "web", State: string(spec.Running)}}}, nil)
	if !slices.Equal(seen.lines, []string{"migrate: release 2 has run"}) || r.Succeeded() {
		t.Errorf("succeeded: %t, with %q", r.Succeeded(), seen.lines)
	}
}

func TestPortOfAnotherSiteIsNoFailure(t *testing.T) {
	d := api.Description{Listeners: []api.Listener{{Node: "h2", Addr: ":3000", State: api.ListenerFailed, Learned: true}}}
	nodes := []api.NodeProgress{{Node: "h2"}}
	if why, _ := findClosedPorts(d, nodes); len(why) != 1 {
		t.Errorf("an app without a host: got %q", why)
	}
	d.App.Web.Hosts = []string{"shop.test"}
	if why, _ := findClosedPorts(d, nodes); len(why) != 0 {
		t.Errorf("a site: got %q", why)
	}
}

func TestJobsAreNotDescribedAsServers(t *testing.T) {
	running := api.NodeProgress{Node: "a", Want: 1, Ready: 1, State: api.StateDone, IsJob: true}
	refusal := api.Refusal{Release: 3, Kept: 2, Node: "a", Reason: "exit 1", IsJob: true}
	_, failure := outcomeFromNodes(Outcome{App: "backup", Refused: &refusal})
	var job api.Description
	job.App.Restart.Off, job.App.Restart.Cron = true, "0 3 * * *"
	got := []string{DescribeProgress(running), Outcome{App: "backup", Release: 2, Nodes: []api.NodeProgress{running}}.Text(),
		fmt.Sprint(failure), describeAccess(job)}
	want := []string{"running", "backup: release 2 is running now; for its output: meshnode logs backup",
		"backup: the job has failed (a: exit 1), so it keeps release 2", ""}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
