package services

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/manual"
	"meshnode/e2e/support/suite"
)

// example is a test that runs all code blocks of some sections of the manual.
type example struct {
	sections []string
	hosts    int
	packages string
	run      func(*testing.T, *debianLab)
}

// ownSetups is a page like those of the manual, relative to its folder.
const ownSetups = "../e2e/suites/apps/services/testdata/setups.md"

var examplePages = map[string][]example{
	"services.md": {
		{[]string{"A database under systemd"}, 3, "redis-server systemd", externalDatabases},
		{[]string{"Redis with a replica"}, 3, "redis-server", redisFailover},
		{[]string{"Redis with Sentinel"}, 3, "redis-server", sentinelFailover},
		{[]string{"MariaDB with a replica"}, 3, "mariadb-server", mariaDBFailover},
	},
	ownSetups: {
		{[]string{"PostgreSQL as an app", "Redis as an app", "Backups"}, 6, "redis-server", databasesAsApps},
		{[]string{"Patroni"}, 3, "patroni python3-etcd etcd-server curl", patroniSwitchover},
		{[]string{"PostgreSQL with a replica"}, 3, "redis-server systemd", postgresFailover},
		{[]string{"Add a replica to a single PostgreSQL"}, 3, "redis-server systemd", convertSinglePostgres},
	},
	"backup.md": {
		{[]string{"Off-site", "A snapshot in a file", "Bring a lost cluster back"}, 3, "curl", restoreLostCluster},
	},
	"scaling.md": {
		{[]string{"Scale a part of the app", "Migrate without downtime"}, 3, "nginx openssh-server rsync curl", migration},
	},
}

// Every code block of these pages belongs to an example. The examples themselves run in make test-services.
func TestServiceExamples(t *testing.T) {
	for _, page := range append([]string{ownSetups}, manual.ServicePages...) {
		sections := codeBlocks(t, page)
		delete(sections, "2. Move the state out") // it needs servers with systemd, so TestRowsOfSQLiteReachPostgreSQL runs it
		delete(sections, "The app's files")       // it needs an hourly copy, so TestHourlyCopyBringsFilesBack runs it
		for _, e := range examplePages[page] {
			var blocks []string
			for _, title := range e.sections {
				if len(sections[title]) == 0 {
					t.Fatalf("%s has no code in a section %q", page, title)
				}
				blocks = append(blocks, sections[title]...)
				delete(sections, title)
			}
			t.Run(e.sections[0], func(t *testing.T) {
				if !suite.Full() {
					t.Skip("make test-services runs it")
				}
				lab.NeedNode(t)
				d := newDebianLab(t, e.hosts, e.packages)
				d.blocks = blocks
				if e.run(t, d); len(d.blocks) > 0 {
					t.Errorf("not run: %q", d.blocks)
				}
			})
		}
		for title := range sections {
			t.Errorf("%s: no test runs the code of %q", page, title)
		}
	}
}

// codeBlocks returns the code blocks of a page of the manual by section.
func codeBlocks(t testing.TB, page string) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../../docs", page))
	if err != nil {
		t.Fatal(err)
	}
	out, fenced := make(map[string][]string), regexp.MustCompile("(?s)```\\w*\n(.*?)```")
	for section := range strings.SplitSeq(string(text), "\n## ") {
		title, _, _ := strings.Cut(section, "\n")
		for _, m := range fenced.FindAllStringSubmatch(section, -1) {
			out[title] = append(out[title], m[1])
		}
	}
	return out
}

// debianLab is a cluster whose hosts have their own /srv and their own folders of PostgreSQL, so that the manual's
// commands run with the paths that they show.
type debianLab struct {
	*lab.Lab
	t      testing.TB
	dir    string
	nodes  []*lab.Node
	blocks []string // the manual's code blocks that have not run yet

	systemd map[int]string // the process IDs of the hosts' systemd
}

// enterHost is the beginning of every script on a host. "ip netns exec" has made a mount namespace for it.
const enterHost = `set -e
for dir in /srv /etc/postgresql /var/lib/postgresql /var/log/postgresql /run /dev/shm; do
  [ -d "$disk$dir" ] || install -d -o postgres "$disk$dir"
  mount -n --bind "$disk$dir" "$dir"
done
chown root /srv /run
mkdir -p /srv/shop
cd /srv/shop
export PGPASSWORD=secret REDISCLI_AUTH=secret MYSQL_PWD=secret LC_ALL=C.UTF-8 no_proxy='*'
`

func newDebianLab(t testing.TB, hosts int, packages string) *debianLab {
	t.Helper()
	packages = "postgresql-15 " + packages
	if exec.Command("dpkg", append([]string{"-s"}, strings.Fields(packages)...)...).Run() != nil {
		t.Skip("needs: apt-get install " + packages)
	}
	d := &debianLab{t: t, dir: t.TempDir(), Lab: lab.New(t, hosts), systemd: make(map[int]string)}
	if !d.Spaces() {
		t.Skip("needs network namespaces")
	}
	lab.Alone(t)
	if err := os.Symlink(lab.Binary(t), filepath.Join(d.dir, "meshnode")); err != nil {
		t.Fatal(err)
	}
	for i := 1; i <= hosts; i++ {
		n := d.Host(i).Prepare("-join", d.Host(1).IP+":7946")
		d.nodes = append(d.nodes, n)
		// The shared memory of a killed PostgreSQL goes away with its IPC namespace.
		n.Launcher = []string{"sh", "-c", d.scriptPrefix(i) + `exec unshare --ipc "$@"`, "sh"}
		n.Restart()
	}
	d.nodes[0].Voters(time.Minute, hosts, hosts-(hosts+1)%2)
	return d
}

func (d *debianLab) scriptPrefix(host int) string {
	script := fmt.Sprintf("disk=%s/h%d\n%sexport PATH=%[1]s:$PATH:/usr/sbin NODE_PATH=%[4]s\n",
		d.dir, host, enterHost, lab.App(d.t, "node_modules"))
	if host <= len(d.nodes) {
		script += "export MESHNODE_DATA_DIR=" + d.nodes[host-1].Dir + "\n"
	}
	return script
}

// try runs a script on a host. Programs that it leaves running end with the lab.
func (d *debianLab) try(host int, script string) (string, error) {
	c := d.Host(host).Command("unshare", "--ipc", "bash", "-c", d.scriptPrefix(host)+script)
	if pid, ok := d.systemd[host]; ok {
		c = exec.Command("nsenter", "--target", pid, "--net", "--pid", "--ipc", "--mount",
			"unshare", "--mount", "bash", "-c", d.scriptPrefix(host)+script)
	}
	c.WaitDelay = time.Second
	out, err := c.CombinedOutput()
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return "", fmt.Errorf("h%d: %s: %w\n%s", host, script, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}

func (d *debianLab) sh(host int, script string) string {
	d.t.Helper()
	out, err := d.try(host, script)
	if err != nil {
		d.t.Fatal(err)
	}
	return out
}

// await repeats a script until it prints want.
func (d *debianLab) await(host int, script, want string) time.Duration {
	d.t.Helper()
	return lab.Eventually(d.t, time.Minute, func() error {
		got, err := d.try(host, script)
		if err == nil && got != want {
			err = fmt.Errorf("h%d: %s printed %q, want %q", host, script, got, want)
		}
		return err
	})
}

func (d *debianLab) write(host int, path, text string) {
	d.t.Helper()
	d.sh(host, "cat > "+path+" <<'END'\n"+text+"\nEND")
}

// nextBlock returns the manual's next code block with the lab's names and addresses.
func (d *debianLab) nextBlock() string {
	block := d.blocks[0]
	d.blocks = d.blocks[1:]
	return strings.NewReplacer("db-1", "h1", "db-2", "h2", "web-1", "h1", "10.0.0.", strings.TrimSuffix(d.Host(1).IP, "1"),
		"/var/lib/meshnode", d.nodes[0].Dir, "/etc/letsencrypt", "/srv/letsencrypt").Replace(block)
}

// follow executes the manual's next code blocks, each on the host named in its first line, or on h1 by default.
func (d *debianLab) follow(blocks int) {
	d.t.Helper()
	for range blocks {
		switch block := d.nextBlock(); {
		case strings.HasPrefix(block, "# meshnode.yaml"):
			d.write(1, "meshnode.yaml", block)
		case strings.HasPrefix(block, "# on h2"):
			d.t.Log(d.sh(2, block))
		default:
			d.t.Log(d.sh(1, block))
		}
	}
}

// startDebianPostgres creates the instance that Debian's package creates, and starts it: by systemd if the host has one.
func (d *debianLab) startDebianPostgres(host int) {
	d.t.Helper()
	d.sh(host, `pg_createcluster -p 5432 15 main -- --no-sync
		pg_ctlcluster 15-main start
		runuser -u postgres -- psql -c "alter role postgres password 'secret'" -c 'create database shop'`)
}

// sqlAt returns the command that runs a statement at a local port.
func sqlAt(port int, statement string) string {
	return fmt.Sprintf("/usr/lib/postgresql/15/bin/psql -h 127.0.0.1 -p %d -U postgres -qAtc %q shop", port, statement)
}
