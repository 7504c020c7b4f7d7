package delivery

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

var interruptions = flag.Int("interruptions", 100, "how many deploys TestInterruptedDeploys interrupts")

// startPostgres runs a database at a Unix socket, which every host reaches. It returns the command line of its client.
func startPostgres(t *testing.T) (psql string) {
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(found) == 0 || os.Getuid() != 0 {
		t.Skip("needs root and PostgreSQL: apt-get install postgresql")
	}
	bin, dir := found[0], t.TempDir()
	fixture.RunShell(t, dir, "chmod o+x .. && chown postgres .")
	control := fmt.Sprintf("runuser -u postgres -- %s/pg_ctl -D %s/data -s ", bin, dir)
	fixture.RunShell(t, dir, control+"initdb -o '-A trust -N' && "+control+fmt.Sprintf(`start -l log -o "-h '' -k %s"`, dir))
	t.Cleanup(func() { _ = exec.Command("sh", "-c", control+"stop -m immediate").Run() })
	return fmt.Sprintf("%s/psql -h %s -U postgres -Atq -v ON_ERROR_STOP=1", bin, dir)
}

// Deploys of four apps and a migration are interrupted at random by killing the command, the leader or another server. All apps must end on
// one version whose migration was committed, and no migration may be committed twice. If the command reports success, that version must be
// the new one.
func TestInterruptedDeploys(t *testing.T) {
	lab.NeedNode(t)
	psql, l := startPostgres(t), lab.New(t, 3)
	nodes, apps := l.Cluster(), []string{project.Migration}
	for i, count := range []string{"instances: 2", "instances: 1", "total: 2", "total: 1"} {
		apps = append(apps,
			fmt.Sprintf("name: app%d, script: server.js, %s, env: { PORT: %d }, rollout: { watch: 100ms }", i, count, 3000+i))
	}
	p := project.New(t, l, nodes[0], apps...)
	p.Write("migrate.sh", psql+` -1 -c "create table if not exists runs (version text)" -c "insert into runs values ('$(cat VERSION)')" \
  -c "create table if not exists \"t$(cat VERSION)\" (id int)" -c "select pg_sleep(0.3)"`)
	p.Release("0", 0)
	begun := time.Now()
	p.Release("1", 0)
	deployTime, random, possible, outcomes := time.Since(begun), rand.New(rand.NewPCG(47, 1)), []string{"1"}, make(map[string]int)
	for i := range *interruptions {
		version := fmt.Sprint(i + 2)
		if i%5 == 4 {
			version += fmt.Sprint("-breaks-app", random.IntN(2))
		}
		p.Write("VERSION", version)
		victim, succeeded := interrupt(p, nodes, random, time.Duration(random.Int64N(int64(deployTime))))
		running := settledVersion(p, nodes)
		if (running != version && (succeeded || !slices.Contains(possible, running))) ||
			strings.Contains(running, "breaks") {
			t.Fatalf("deploy %s after %v, %s killed, success reported: %t: the apps run %s", version, possible, victim, succeeded, running)
		}
		out, err := exec.CommandContext(t.Context(), "sh", "-c", psql+` -c "select version from runs order by 1"`).Output()
		if runs := strings.Fields(string(out)); err != nil || !slices.Contains(runs, running) ||
			len(slices.Compact(slices.Clone(runs))) != len(runs) {
			t.Fatalf("deploy %s, %s killed: the apps run %s, and the migrations are %v: %v", version, victim, running, runs, err)
		}
		outcomes[fmt.Sprint(victim, " killed, deployed: ", running == version, ", success reported: ", succeeded)]++
		t.Logf("deploy %s, %s killed: all run %s", version, victim, running)
		possible = possibleVersions(running, version, victim)
	}
	t.Logf("%d deploys of %s each: %v", *interruptions, deployTime.Round(100*time.Millisecond), outcomes)
}

// possibleVersions lists the versions that the apps may run before the next deploy takes effect. A killed command's request may be
// committed after the cluster has appeared idle, and the next deploy is then refused while that deployment is open.
func possibleVersions(running, deployed, victim string) []string {
	if victim == "command" {
		return []string{running, deployed}
	}
	return []string{running}
}

// interrupt starts a deploy and, after the delay, kills the command or a server, which it restarts at once. succeeded reports whether the
// command exited with 0.
func interrupt(p *project.Project, nodes []*lab.Node, random *rand.Rand, after time.Duration) (victim string, succeeded bool) {
	leader, others := suite.LeaderOf(p.T, nodes)
	command := exec.Command(lab.PortableClient(p.T), "deploy", "-settle", "0", "-data-dir", nodes[random.IntN(len(nodes))].Dir, p.Dir)
	if err := command.Start(); err != nil {
		p.T.Fatal(err)
	}
	time.Sleep(after) // the moment of the fault
	killed := map[string]*lab.Node{"leader": leader, "server": others[random.IntN(len(others))]}
	if victim = []string{"command", "leader", "server"}[random.IntN(3)]; victim == "command" {
		_ = command.Process.Signal(syscall.SIGKILL) // it may have ended
	} else {
		killed[victim].Kill()
		killed[victim].Restart()
	}
	return victim, command.Wait() == nil
}

// settledVersion waits until no deployment is open and all workers are ready, and returns the one version that they answer with.
func settledVersion(p *project.Project, nodes []*lab.Node) (version string) {
	lab.Eventually(p.T, 2*time.Minute, func() error {
		s, err := nodes[0].Status()
		if err != nil ||
			len(s.Deployments) > 0 ||
			!s.Quorum ||
			suite.CheckAgreed(nodes[0]) != nil {
			return fmt.Errorf("the cluster is not at rest: %+v: %w", s.Deployments, err)
		}
		workers, err := nodes[0].Workers()
		ready := 0
		for _, w := range workers {
			for _, a := range s.Apps {
				if a.App == w.App && a.Release == w.Release && w.Status == "ready" {
					ready++
				}
			}
		}
		if err != nil || ready != 12 {
			return fmt.Errorf("%d workers are ready: %+v: %w", ready, workers, err)
		}
		var answers []string
		for _, p.N = range nodes {
			for port := 3000; port < 3004; port++ {
				answer, err := p.Get(port, "/")
				if answers = append(answers, answer); err != nil {
					return err
				}
			}
		}
		if version = answers[0]; len(slices.Compact(answers)) > 1 {
			return fmt.Errorf("the apps answer %v", answers)
		}
		return nil
	})
	return version
}
