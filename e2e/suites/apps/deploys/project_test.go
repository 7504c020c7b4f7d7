package deploys

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

const (
	shopApp   = "name: shop, script: server.js, rollout: { watch: 100ms }"
	mailerApp = "name: mailer, script: server.js, total: 1, env: { PORT: 3001 }, rollout: { watch: 100ms }"
)

func newProject(t *testing.T, servers int, apps ...string) (*project.Project, []*lab.Node) {
	t.Helper()
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, servers)
	nodes := l.Cluster()
	return project.New(t, l, nodes[0], apps...), nodes
}

func awaitAnswer(p *project.Project, port int, want string) {
	p.T.Helper()
	lab.Eventually(p.T, time.Minute, func() error {
		if got, err := p.Get(port, "/"); got != want {
			return fmt.Errorf("port %d answers %q, want %q: %w", port, got, want, err)
		}
		return nil
	})
}

func TestRefusedDeployTakesAllAppsBack(t *testing.T) {
	p, _ := newProject(t, 1, project.Migration, mailerApp, shopApp)
	p.Release("1", 0)
	p.Apps(project.Migration, mailerApp, "name: added, script: server.js, env: { PORT: 3002 }", shopApp)
	project.ExpectText(t, p.Release("2-breaks-shop", 2, "-parallel", "1"), "no settings", "mailer: release 2 is refused",
		"added: is as before", "what migrate has done is not undone")
	p.ExpectAnswer(3000, "/", "1")
	p.ExpectAnswer(3001, "/", "1")
	if r := p.N.Run("describe", "added"); r.Code == 0 {
		t.Error("the new app is still there")
	}
	if r := p.N.Run("rollback", "mailer"); r.Code != 2 {
		t.Errorf("a rollback after it: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	p.Deploy(2)
	p.ExpectRuns("1 2-breaks-shop")
}

func TestProjectRollbackRunsNoStep(t *testing.T) {
	p, _ := newProject(t, 1, project.Migration, shopApp, mailerApp)
	p.Release("1", 0)
	if r := p.N.Run("rollback", "shop"); r.Code != 2 {
		t.Errorf("a rollback of the first deploy: exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	p.Release("2", 0, "-secret-env", "GREETING=!")
	for _, name := range []string{"shop", "mailer"} { // the second rollback must not undo the first
		p.N.Must("rollback", name)
		p.ExpectAnswer(3000, "/", "1!")
		p.ExpectAnswer(3001, "/", "1!")
	}
	p.N.Must("reload", "all")
	p.N.Must("upgrade", fixture.Another(t, "meshnode-next"))
	p.N.Kill()
	p.N.Restart()
	awaitAnswer(p, 3001, "1!")
	suite.AwaitOutput(t, p.N, "has run", "status")
	p.ExpectRuns("1 2")
}

func TestReloadedStepStaysAStep(t *testing.T) {
	p, _ := newProject(t, 1, project.Migration, shopApp)
	p.Release("1", 0)
	p.Release("2", 0)
	p.N.Must("reload", "migrate")
	p.N.Must("reload", "all")
	p.N.Must("stop", "all")
	p.N.Must("rollback", "shop")
	p.N.Must("start", "all")
	p.ExpectAnswer(3000, "/", "1")
	p.ExpectRuns("1 2 2")
}

func TestRollbackOfAStoppedProjectNamesWhatStays(t *testing.T) {
	p, _ := newProject(t, 1, shopApp, mailerApp)
	p.Release("1", 0)
	p.Apps(shopApp)
	p.Release("without mailer", 0)

	p.Apps(shopApp, mailerApp+", wait_ready: true, listen_timeout: 600000") // it never gets ready
	p.Release("2", 0, "-detach")
	suite.AwaitOutput(t, p.N, "mailer is being rolled out", "status")
	project.ExpectText(t, p.N.Must("rollback", "shop"), "mailer: release 1, no workers", "mailer did not run before the last deployment")
}

func TestDeployThatWasUndoneWhileItSleptFails(t *testing.T) {
	p, _ := newProject(t, 1, project.Migration, shopApp)
	p.Release("1", 0)
	release := p.HoldStep()
	p.Write("VERSION", "2")
	deploy := p.N.Command(lab.Binary(t), "deploy", "-data-dir", p.N.Dir, p.Dir)
	var output strings.Builder
	deploy.Stdout, deploy.Stderr = &output, &output
	if err := deploy.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = deploy.Process.Kill() }()
	p.AwaitRun("2")
	if err := deploy.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	release()
	p.Deploy(0) // waits for the rollout of the suspended deploy
	p.N.Must("rollback", "shop")
	err := errors.Join(deploy.Process.Signal(syscall.SIGCONT), deploy.Wait())
	if deploy.ProcessState.ExitCode() != 1 || !strings.Contains(output.String(), "shop: release 2 was replaced meanwhile by release 3") {
		t.Errorf("%v\n%s", err, &output)
	}
}

func TestFailedFirstDeployKeepsItsSecret(t *testing.T) {
	p, _ := newProject(t, 1, "name: migrate, script: migrate.sh, instances: 1, autorestart: false", shopApp)
	project.ExpectText(t, p.Release("1-breaks-migrate", 2, "-secret-env", "GREETING=!"), "For a migration, set total: 1")
	p.Release("2", 0)
	p.ExpectAnswer(3000, "/", "2!")
}

func TestRollbackNamesThePasswordThatItRemoves(t *testing.T) {
	const site = shopApp + ", hosts: [shop.test], tls: off"
	p, _ := newProject(t, 1, site, mailerApp)
	p.Release("1", 0)
	p.Release("2", 0)
	p.Apps(site+", basic_auth: { ann: secret }", mailerApp)
	p.Deploy(0)
	project.ExpectText(t, p.N.Must("rollback", "-old-secrets", "shop"), "removes basic_auth")
}

func TestFailedMigrationStaysFailedAfterARestart(t *testing.T) {
	p, _ := newProject(t, 1, project.Migration, shopApp)
	project.ExpectText(t, p.Release("1-breaks-migrate", 2), "shop: left as it is, because migrate has failed")
	p.N.Kill()
	p.N.Restart()
	suite.AwaitOutput(t, p.N, "migrate on h1: exited with code 1", "status")
	p.Deploy(2)
	p.Release("2", 0)
	p.Release("3-breaks-migrate", 2)
	p.N.Kill()
	p.N.Restart()
	awaitAnswer(p, 3000, "2")
	p.Deploy(2)
	p.ExpectAnswer(3000, "/", "2")
	p.ExpectRuns("1-breaks-migrate 1-breaks-migrate 2 3-breaks-migrate 3-breaks-migrate")
}

func TestCanaryWithAMigration(t *testing.T) {
	p, nodes := newProject(t, 2, project.Migration, shopApp, mailerApp)
	p.Release("1", 0)
	project.ExpectText(t, p.Release("2", 0, "-canary", "10%"), "shop: release 2 runs on h", "mailer: release 2 waits for the promotion")
	project.ExpectText(t, p.N.Must("status"), "it waits for: meshnode promote shop")
	p.ExpectRuns("1 2")
	p.ExpectAnswer(3001, "/", "1")
	nodes[1].Must("promote", "all")
	p.ExpectAnswer(3000, "/", "2")
	p.ExpectAnswer(3001, "/", "2")
	p.Release("3", 0, "-canary", "1")
	nodes[1].Must("rollback", "shop")
	p.ExpectAnswer(3000, "/", "2")
	p.ExpectRuns("1 2 3")
}

// A deploy completes although its command is killed and the leader is upgraded while the migration runs.
func TestDeployOutlivesItsCommandAndItsLeader(t *testing.T) {
	p, nodes := newProject(t, 3, project.Migration, shopApp, mailerApp)
	p.Release("1", 0)
	p.Write("VERSION", "2")
	release := p.HoldStep()
	command := exec.CommandContext(t.Context(), lab.PortableClient(t), "deploy", "-data-dir", p.N.Dir, p.Dir)
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	p.AwaitRun("2")
	_ = command.Process.Kill()
	_ = command.Wait() // it was killed
	project.ExpectText(t, nodes[1].Run("reload", "shop"), "is still being rolled out")
	leader, _ := suite.LeaderOf(t, nodes)
	leader.Must("upgrade", fixture.Another(t, "meshnode-next"))
	p.ExpectAnswer(3000, "/", "1")
	release()
	awaitAnswer(p, 3001, "2")
	p.Deploy(0)
	p.ExpectAnswer(3000, "/", "2")
	p.ExpectRuns("1 2")
}

func TestInterruptedMigrationIsNotRepeated(t *testing.T) {
	p, _ := newProject(t, 1, project.Migration, shopApp)
	p.Release("1", 0)
	release := p.HoldStep()
	p.Release("2", 0, "-detach")
	p.AwaitRun("2")
	p.N.Kill()
	release()
	p.N.Restart()
	suite.AwaitOutput(t, p.N, "it was interrupted", "releases", "migrate")
	awaitAnswer(p, 3000, "1")
	p.ExpectRuns("1 2")
}

func TestStepOfFilesInPlace(t *testing.T) {
	p, _ := newProject(t, 1, project.Migration, shopApp)
	file := filepath.Join(p.Dir, "meshnode.yaml")
	p.N.Must("start", file)
	p.Write("VERSION", "2-breaks-migrate")
	if r := p.N.Run("reload", file); r.Code != 2 || !strings.Contains(r.Err, "shop: left as it is, because migrate has failed") {
		t.Errorf("exit %d\n%s%s", r.Code, r.Out, r.Err)
	}
	p.ExpectAnswer(3000, "/", "1")
	p.Write("VERSION", "3")
	p.N.Must("reload", file)
	p.N.Must("apply", file)
	p.ExpectAnswer(3000, "/", "3")
	p.ExpectRuns("1 2-breaks-migrate 3")
}

func TestServerThatIsNotRestartedIsNoStep(t *testing.T) {
	p, _ := newProject(t, 1, mailerApp+", autorestart: false", shopApp)
	p.Release("1", 0)
	p.Release("2", 0)
	p.N.Kill()
	p.N.Restart()
	awaitAnswer(p, 3001, "2")
}

func TestSharedFoldersStayWhereTheyAre(t *testing.T) {
	const uploads = ", shared_paths: [uploads]"
	p, _ := newProject(t, 1, project.Migration, shopApp+uploads+", hosts: [shop.test], tls: off, sticky: cookie, own_port: true")
	if r := p.Release("1", 0); !strings.HasSuffix(r.Out, "shop: http://shop.test\n") {
		t.Errorf("deploy ends with:\n%s", r.Out)
	}
	p.ExpectAnswer(3000, "/write", "1")
	folder := filepath.Join(p.N.Dir, "shared", "shop", "uploads")
	if _, err := os.Stat(filepath.Join(folder, "photo")); err != nil {
		t.Error(err)
	}
	project.ExpectText(t, p.N.Must("describe", "shop"), folder, "http://shop.test", "\nsticky ")
	project.ExpectText(t, p.N.Must("status"), "PROJECT", "http://shop.test")

	p.Apps(mailerApp+uploads, shopApp+uploads)
	p.Deploy(0, "-only", "mailer")
	p.Release("2", 0)
	p.ExpectAnswer(3000, "/uploads", "[photo]")
	p.ExpectAnswer(3001, "/uploads", "[photo]")
	p.N.Must("delete", "all")
	p.Apps(strings.Replace(mailerApp, "mailer", "first", 1), shopApp+uploads)
	p.Deploy(0)
	p.ExpectAnswer(3000, "/uploads", "[photo]")
}

func TestServerThatMissedADeleteRunsTheNewApp(t *testing.T) {
	p, nodes := newProject(t, 3, shopApp)
	if !p.Lab.Spaces() {
		t.Skip("no right to make network namespaces")
	}
	p.Release("old", 0)
	leader, others := suite.LeaderOf(t, nodes)
	away := others[0]
	away.Cut()
	suite.AwaitMember(t, leader, away.Name, "failed", 30*time.Second)
	p.N = leader
	leader.Must("delete", "shop")
	p.Release("new", 0)
	away.Mend()
	lab.Eventually(t, time.Minute, func() error { return suite.AtLeast(strings.Count(fmt.Sprint(p.Recorded("starts")), "shop@new"), 3) })
	suite.AwaitRelease(t, leader, 1, 3)
	p.N = away
	awaitAnswer(p, 3000, "new")
}
