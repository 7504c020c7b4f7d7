package deploys

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

const yearlyJob = "name: report, script: migrate.sh, autorestart: false, cron: '0 3 1 1 *'"

func TestFailingFrontPageIsRefused(t *testing.T) {
	const site = shopApp + ", hosts: [shop.test], paths: [/], tls: off, own_port: true"
	p, _ := newProject(t, 1, site)
	p.Release("1", 0, "-settle", "0")
	project.ExpectText(t, p.Release("2-answers-500", 2), `"/" responds with 500`, "-no-trial")
	p.ExpectAnswer(3000, "/", "1")

	t.Log("a worker that stops first")
	p.Apps(strings.Replace(site, "rollout: {", "rollout: { order: stop-first,", 1))
	project.ExpectText(t, p.Release("3-answers-500", 2), `"/" responds with 500`)
	awaitAnswer(p, 3000, "1")

	t.Log("the flag, a predecessor that fails too, and a rollback")
	p.Release("4-answers-500", 0, "-no-trial")
	p.Release("5-answers-500", 0)
	p.Release("6", 0)
	p.N.Must("rollback", "shop")
}

// startHeldRun has the job run until finish is called, and returns its server.
func startHeldRun(p *project.Project, nodes []*lab.Node, version string) (home *lab.Node, finish func()) {
	p.T.Helper()
	p.Release(version, 0, "-settle", "0")
	finish = p.HoldStep()
	p.N.Must("reload", "-detach", "report")
	p.AwaitRun(version)
	suite.AwaitOutput(p.T, p.N, "running", "describe", "report")
	list := p.N.Must("list", "report").Out
	return nodes[slices.IndexFunc(nodes, func(n *lab.Node) bool { return strings.Contains(list, " "+n.Name+" ") })], finish
}

func TestJobRunsWhenDueAndOnce(t *testing.T) {
	p, nodes := newProject(t, 3, "name: migrate, script: migrate.sh, autorestart: false", yearlyJob)
	p.Release("1", 0, "-settle", "0")
	p.N.Must("reload", "all")
	p.ExpectRuns("1")
	p.Apps(yearlyJob)
	useOther := func(home *lab.Node) { p.N = nodes[(slices.Index(nodes, home)+1)%len(nodes)] }

	t.Log("a drain waits")
	home, finish := startHeldRun(p, nodes, "2")
	r := p.N.Run("drain", "-yes", "-wait", "2s", home.Name)
	project.ExpectText(t, r, "report is running on "+home.Name)
	finish()
	p.N.Must("drain", "-yes", home.Name)
	suite.AwaitOutput(t, p.N, "last success: 2", "describe", "report")
	p.N.Must("drain", "-undo", home.Name)

	t.Log("an interrupted run is reported")
	home, finish = startHeldRun(p, nodes, "3")
	useOther(home)
	home.Kill()
	finish()
	suite.AwaitOutput(t, p.N, "was interrupted, and is not repeated", "status")
	suite.AwaitOutput(t, p.N, "stopped", "list", "report")
	p.ExpectRuns("1 2 3")
}

func TestStageRunsNoScheduleUnlessAsked(t *testing.T) {
	p, _ := newProject(t, 1, "name: report, script: migrate.sh, autorestart: false, cron: '* * * * * *'")
	project.ExpectText(t, p.Release("1", 0, "-stage", "pr", "-settle", "2s"), "its schedule is off")
	project.ExpectText(t, p.N.Must("describe", "report-pr"), "is off")
	p.Release("production", 0, "-settle", "0")
	p.AwaitRun("production") // so a scheduled time has passed
	p.N.Must("stop", "report")
	if runs := p.Recorded("runs"); slices.Contains(runs, "1") {
		t.Errorf("the stage's job has run: %v", runs)
	}
	p.Release("2", 0, "-stage", "pr", "-settle", "0", "-schedules")
	p.AwaitRun("2")
	p.Release("3", 0, "-stage", "pr", "-settle", "0")
	p.AwaitRun("3")
}

func TestStopOfAServerWaitsForItsJob(t *testing.T) {
	p, nodes := newProject(t, 1, yearlyJob)
	p.Write("migrate.sh", "echo 1 >>"+p.Notes+"/runs; while [ -e "+p.Notes+"/hold ]; do sleep 0.05; done; echo end >>"+p.Notes+"/runs")
	home, finish := startHeldRun(p, nodes, "1")
	home.Signal(syscall.SIGTERM)
	lab.Eventually(t, time.Minute, func() error {
		if !strings.Contains(home.Output(), "the stop waits for running jobs") {
			return errors.New("the node does not wait")
		}
		return nil
	})
	finish()
	p.AwaitRun("end")
}
