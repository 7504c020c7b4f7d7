package monitoring

import (
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

var runs = flag.Int("runs", 10, "how often each cause is tried at full size")

// scenario is one way to slow down the app shop. Its start function starts the app under load, and returns a switch for the fault and the
// text that the diagnosis must contain.
type scenario struct {
	name, cause string
	servers     int
	start       func(c *cluster) (l *load, setFault func(on bool), wantText string)
}

func asSite(flags ...string) []string {
	return append([]string{"-host", "shop.test", "-tls", "off"}, flags...)
}

func (c *cluster) startShop(flags ...string) {
	c.t.Helper()
	c.nodes[0].Must("start", append([]string{"-n", "shop", "-i", "1", "-settle", "0"}, append(flags, lab.App(c.t, "slowable.js"))...)...)
}

// postgres is a database whose one query takes 10 ms.
type postgres struct {
	t    *testing.T
	ip   string
	psql []string
}

func (p postgres) run(sql string) {
	p.t.Helper()
	if out, err := exec.Command(p.psql[0], append(p.psql[1:], "-c", sql)...).CombinedOutput(); err != nil {
		p.t.Fatal(err, string(out))
	}
}

// setSlow makes the query take ten times as long.
func (p postgres) setSlow(slow bool) {
	p.run("update speed set seconds = " + map[bool]string{true: "0.1", false: "0.01"}[slow])
}

// setLocked locks the query's table, as a long migration does. A prepared transaction keeps its lock without a session.
func (p postgres) setLocked(locked bool) {
	p.run(map[bool]string{true: "begin; lock table speed; prepare transaction 'lock'", false: "rollback prepared 'lock'"}[locked])
}

// startPostgres runs the database on a host of its own.
func (c *cluster) startPostgres() postgres {
	t := c.t
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(found) == 0 {
		t.Skip("needs PostgreSQL: apt-get install postgresql")
	}
	host, dir := c.AddHost(), t.TempDir()
	control := fmt.Sprintf("runuser -u postgres -- %s/pg_ctl -D %s/data -s ", found[0], dir)
	fixture.RunShell(t, dir, "chmod o+x .. && chown postgres . && "+control+"initdb -o '-A trust -N' && echo host all all all trust "+
		">>data/pg_hba.conf")
	start := fmt.Sprintf(`cd %s; %s start -l log -o "-h '*' -k %[1]s -c max_prepared_transactions=1"`, dir, control)
	if out, err := host.Command("sh", "-c", start).CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	t.Cleanup(func() { _ = exec.Command("sh", "-c", control+"stop -m immediate").Run() })
	db := postgres{t: t, ip: host.IP, psql: []string{found[0] + "/psql", "-h", dir, "-U", "postgres"}}
	db.run("create table speed as select 0.01 as seconds")
	return db
}

// startService runs an HTTP service that responds after 60 ms, or after 600 ms while it is slow.
func (c *cluster) startService() (address string, setSlow func(bool)) {
	var slow atomic.Bool
	c.delay = 600 * time.Millisecond
	return c.serveAfter(func() time.Duration {
		return time.Duration(map[bool]int{true: 600, false: 60}[slow.Load()]) * time.Millisecond
	}), slow.Store
}

func slowService(c *cluster) (*load, func(bool), string) {
	upstream, setSlow := c.startService()
	queue := c.serveAfter(func() time.Duration { return 500 * time.Millisecond })
	c.startShop("-env", "UPSTREAM=http://"+upstream, "-env", "SUBSCRIBE=http://"+queue)
	return c.startLoad(3000, 20, "/"), setSlow, "wait for " + upstream + ", which responds after about"
}

// slowSharedService adds a second app that constantly waits for the same service, with more connections than the shop.
func slowSharedService(c *cluster) (*load, func(bool), string) {
	upstream, setSlow := c.startService()
	c.startShop("-env", "UPSTREAM=http://"+upstream)
	c.nodes[0].Must("start", "-n", "other", "-i", "4", "-settle", "0", "-env", "PORT=3001", "-env", "SUBSCRIBE=http://"+upstream,
		lab.App(c.t, "slowable.js"))
	return c.startLoad(3000, 5, "/"), setSlow, "wait for " + upstream + ", which responds after about"
}

// hungService blocks the service completely, so no request finishes during the fault.
func hungService(port int, flags ...string) func(*cluster) (*load, func(bool), string) {
	return func(c *cluster) (*load, func(bool), string) {
		var lock sync.RWMutex
		upstream := c.serveAfter(func() time.Duration {
			lock.RLock()
			defer lock.RUnlock()
			return 20 * time.Millisecond
		})
		c.startShop(append(flags, "-env", "UPSTREAM=http://"+upstream)...)
		setFault := func(on bool) { map[bool]func(){true: lock.Lock, false: lock.Unlock}[on]() }
		return c.startLoad(port, 8, "/"), setFault, "its workers wait for " + upstream
	}
}

func slowDatabaseOfNode(c *cluster) (*load, func(bool), string) {
	db := c.startPostgres()
	c.delay = 100 * time.Millisecond
	c.startShop("-env", "PGHOST="+db.ip)
	return c.startLoad(3000, 30, "/"), db.setSlow, db.ip + ":5432 (PostgreSQL), which responds after about"
}

// lockedDatabase locks a table that a background app uses too. The connection pools fill up, and further requests wait inside the workers.
func lockedDatabase(c *cluster) (*load, func(bool), string) {
	db := c.startPostgres()
	c.startShop(asSite("-env", "PGHOST="+db.ip)...)
	c.nodes[0].Must("start", "-n", "other", "-i", "1", "-settle", "0", "-env", "PORT=3001", "-env", "PGHOST="+db.ip, "-env", "POLL=200",
		lab.App(c.t, "slowable.js"))
	return c.startLoad(80, 6, "/"), db.setLocked, "its workers wait for " + db.ip + ":5432 (PostgreSQL)"
}

// slowDatabaseOfPython saturates gunicorn's workers, so each sends its next query as soon as the previous one returns.
func slowDatabaseOfPython(c *cluster) (*load, func(bool), string) {
	if exec.Command("/usr/bin/python3", "-c", "import gunicorn, psycopg2").Run() != nil {
		c.t.Skip("needs: apt-get install gunicorn python3-psycopg2")
	}
	db := c.startPostgres()
	c.delay = 100 * time.Millisecond
	c.nodes[0].Must("start", "-n", "db", "-port", "127.0.0.1:5432", "-connect", db.ip+":5432", "-settle", "0")
	c.nodes[0].Must("start", append(asSite("-n", "shop", "-i", "1", "-settle", "0", "-env", "PGHOST=127.0.0.1", "-env",
		"PYTHONDONTWRITEBYTECODE=1",
		"-cwd", filepath.Dir(lab.App(c.t, "slowable.py")), "-mode", "port"), "sh", "--", "-c",
		"exec gunicorn -b 127.0.0.1:$PORT slowable:app")...)
	return c.startLoad(80, 20, "/"), db.setSlow, "the service db at 127.0.0.1:5432, which responds after about"
}

func heavyComputation(c *cluster) (*load, func(bool), string) {
	c.startShop()
	l := c.startLoad(3000, 10, "/?compute=5")
	return l, func(on bool) { l.path.Store(map[bool]string{true: "/?compute=60", false: "/?compute=5"}[on]) }, "CPU-bound"
}

func fullQueue(c *cluster) (*load, func(bool), string) {
	c.startShop(asSite("-max-connections", "2", "-queue", "20")...)
	l := c.startLoad(80, 10, "/?wait=80")
	return l, func(on bool) { l.rate.Store(map[bool]int64{true: 60, false: 10}[on]) }, "wait for a free worker"
}

func slowClients(c *cluster) (*load, func(bool), string) {
	c.startShop(asSite()...)
	l := c.startLoad(80, 10, "/?wait=40")
	return l, func(on bool) { l.uploadPause.Store(int64(map[bool]time.Duration{true: time.Second}[on])) }, "its clients send or read slowly"
}

func busyNeighbours(c *cluster) (*load, func(bool), string) {
	c.startShop(asSite()...)
	var loops []*exec.Cmd
	stop := func() {
		for _, loop := range loops {
			_, _ = loop.Process.Kill(), loop.Wait()
		}
		loops = nil
	}
	c.t.Cleanup(stop)
	return c.startLoad(80, 8, "/?compute=25"), func(on bool) {
		for stop(); on && len(loops) < 6*runtime.NumCPU(); {
			loop := exec.Command("sh", "-c", "while :; do :; done")
			loop.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL} // Linux may schedule by session
			if err := loop.Start(); err != nil {
				c.t.Fatal(err)
			}
			loops = append(loops, loop)
		}
	}, "other programs use the CPU of h1"
}

func TestSlowDependencies(t *testing.T) {
	lab.Beside(t)
	all := []scenario{{"service", api.CauseDependency, 2, slowService}}
	if suite.Full() {
		all = append(all, scenario{"clients", api.CauseClients, 2, slowClients},
			scenario{"shared service", api.CauseDependency, 1, slowSharedService},
			scenario{"hung site", api.CauseDependency, 2, hungService(80, asSite()...)},
			scenario{"hung app", api.CauseDependency, 1, hungService(3000)},
			scenario{"locked postgres", api.CauseDependency, 2, lockedDatabase},
			scenario{"postgres and node", api.CauseDependency, 3, slowDatabaseOfNode},
			scenario{"postgres and python", api.CauseDependency, 2, slowDatabaseOfPython}, scenario{"queue", api.CauseQueue, 1, fullQueue})
	}
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) {
			if suite.Full() {
				t.Parallel()
			}
			s.run(t)
		})
	}
}

func TestSlowForLackOfCPU(t *testing.T) {
	if !suite.Full() {
		t.Skip("needs an idle machine: make test-monitoring")
	}
	for _, s := range []scenario{{"app", api.CauseCPU, 1, heavyComputation}, {"neighbours", api.CauseNeighbours, 1, busyNeighbours}} {
		t.Run(s.name, s.run)
	}
}

func (s scenario) run(t *testing.T) {
	c := startCluster(t, s.servers)
	l, setFault, wantText := s.start(c)
	last := c.nodes[len(c.nodes)-1]
	page, browser := c.startDashboard(last)
	c.awaitSeconds(l, 30)
	var times []time.Duration
	for run := 0; run == 0 || (suite.Full() && run < *runs); run++ {
		begun := time.Now()
		setFault(true)
		m := c.awaitMessage(api.FindingSlow, 2*run+1, "started")
		_, data := get(t.Context(), browser, strings.Replace(page, "/?", "/data?", 1), "localhost")
		for view, text := range map[string]string{"notification": m.Text, "page": data, "status": last.Must("status").Out,
			"describe": last.Must("describe", "shop").Out, "top": last.Must("top").Out} {
			if !strings.Contains(strings.Join(strings.Fields(text), " "), wantText) {
				t.Errorf("run %d: %s does not say %q:\n%s", run+1, view, wantText, text)
			}
		}
		if times = append(times, time.Since(begun).Round(time.Second)); m.Finding.Cause != s.cause || m.Finding.Requests == 0 {
			t.Errorf("run %d: want the cause %s, and a number of requests: %+v", run+1, s.cause, m.Finding)
		}
		c.checkDelay(m.Text)
		if setFault(false); suite.Full() {
			suite.CheckTime(t, "all views have the cause", times[run], 30*time.Second)
			c.awaitMessage(api.FindingSlow, 2*run+2, "resolved")
		}
		if run == 0 {
			t.Log(m.Text)
		}
	}
	t.Logf("named in all views after %v", times)
}

// checkDelay compares the delay reported in a finding with the real one. The report is based on samples, so it may be off by half.
func (c *cluster) checkDelay(text string) {
	_, rest, _ := strings.Cut(text, "responds after about ")
	var number, unit string
	_, _ = fmt.Sscan(rest, &number, &unit) // on failure, the duration is 0
	got, _ := time.ParseDuration(number + strings.TrimRight(unit, ",;."))
	if c.delay > 0 && (got < c.delay/2 || got > c.delay*3/2) {
		c.t.Errorf("want a delay of about %v: %s", c.delay, text)
	}
}
