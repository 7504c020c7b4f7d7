package random_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/suites/apps/tenants"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// TestProjectsStayApart runs the sequences of package tenants on real servers. Without flags it runs one fixed sequence.
func TestProjectsStayApart(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	next, steps, done := max(*seed, 1), shortSequence, make(map[string]int)
	if suite.Full() && *seed == 0 {
		next = uint64(time.Now().Unix())
	}
	if suite.Full() || *seed != 0 {
		steps = longSequence
	}
	for begun, first := time.Now(), true; first ||
		(suite.Full() && time.Since(begun) < *duration/6 && !t.Failed()); first = false {
		t.Run(fmt.Sprint("seed ", next), func(t *testing.T) {
			c := &tenantCluster{t: t, lab: lab.New(t, 3), dir: lab.AppDir(t)}
			c.AddServer()
			if err := tenants.Run(c, next, steps, done); err != nil {
				t.Error(err)
			}
		})
		next++
	}
	t.Log(done)
}

type tenantCluster struct {
	t     *testing.T
	lab   *lab.Lab
	dir   string
	nodes []*lab.Node
}

func (c *tenantCluster) Servers() (names []string) {
	for _, n := range c.nodes {
		names = append(names, n.Name)
	}
	return names
}

func (c *tenantCluster) AddServer() {
	if count := len(c.nodes) + 1; count <= 3 {
		c.nodes = append(c.nodes, c.lab.Host(count).Start("-join", c.lab.Host(1).IP+":7946"))
		c.nodes[count-1].Voters(30*time.Second, count, count/3*2+1)
	}
}

func (c *tenantCluster) Deploy(f tenants.Folder) (string, bool) {
	dir := filepath.Join(c.dir, fmt.Sprint(f.Clone), "work") // as in CI, where projects reuse one folder
	if err := os.RemoveAll(dir); err != nil {
		c.t.Fatal(err)
	}
	write := func(name, text string) { fixture.WriteFile(c.t, filepath.Join(dir, name), text) }
	if err := os.MkdirAll(filepath.Join(dir, ".git"), 0o755); err != nil {
		c.t.Fatal(err)
	}
	if f.Name == "wiki" {
		write("package.json", `{"name": "wiki"}`)
	} else {
		write(".git/config", "[remote \"origin\"]\nurl = git@git.test:team/"+f.Name+".git\n")
	}
	write("site.js", fmt.Sprintf("require('http').createServer((q, s) => s.end('%d')).listen(3000)", f.Version))
	write("worker.sh", "exec sleep 1d")
	write("migrate.sh", "true")
	site := fmt.Sprintf("name: %s, script: site.js, hosts: [%s.test], tls: off, own_port: false, shared_paths: [uploads]", f.Site, f.Name)
	if f.Total > 0 {
		site += ", total: 1"
	}
	if f.Node != "" {
		site += ", on: { node: " + f.Node + " }"
	}
	apps := []string{"name: migrate, script: migrate.sh, total: 1, autorestart: false", site,
		"name: " + f.Worker + ", script: worker.sh, total: 1"}
	if f.WorkerFirst {
		slices.Reverse(apps)
	}
	common := fmt.Sprintf(", rollout: { watch: 0 }, env: { OWNER: %s }, secret_env: [TOKEN] }\n", f.Owner())
	write("meshnode.yaml", "apps:\n  - { "+strings.Join(apps, common+"  - { ")+common)
	args := []string{"deploy", "-settle", "0", "-only=" + f.Only, fmt.Sprint("-leave-files=", f.MayLeaveFiles)}
	if f.Stage != "" {
		args = append(args, "-stage", f.Stage)
	}
	if args = append([]string{lab.Binary(c.t)}, args...); f.Secret != "" {
		args = append([]string{"TOKEN=" + f.Secret}, args...)
	}
	r := c.nodes[f.Version%len(c.nodes)].RunIn(dir, "env", args...)
	return r.Out + r.Err, r.Code == 0
}

func (c *tenantCluster) Run(words ...string) (string, bool) {
	if words[0] == "snapshot" {
		words = append(words, "-yes", "-partial", "-delete-others", filepath.Join(c.dir, "snapshot"))
	} else if words[0] == "change" {
		words = append(words, "-settle", "0")
	}
	r := c.nodes[0].Run(words[0], words[1:]...)
	return r.Out + r.Err, r.Code == 0
}

// workersOf returns the folders in which the processes of an app run, and their variables.
func (c *tenantCluster) workersOf(app string) (folders, variables []string) {
	workers, err := c.nodes[0].Workers()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, w := range workers {
		if w.App == app && w.Status == api.WorkerReady {
			environ, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", w.PID)) // a step may have ended
			folders, variables = append(folders, fmt.Sprintf("/proc/%d/cwd", w.PID)),
				append(variables, strings.Split(string(environ), "\x00")...)
		}
	}
	return folders, variables
}

func (c *tenantCluster) Upload(site tenants.App, name string) {
	folders, _ := c.workersOf(site.Name)
	fixture.WriteFile(c.t, filepath.Join(folders[int(name[len(name)-1])%len(folders)], "uploads", name), name)
}

func (c *tenantCluster) Apps() (apps []tenants.App) {
	var status api.Status
	lab.Eventually(c.t, time.Minute, func() (err error) { // a new server starts its workers by itself
		status, err = c.nodes[0].Status()
		for _, a := range status.Apps {
			if !a.Stopped &&
				a.Step == "" &&
				(a.Ready != a.Workers || a.Ready == 0) {
				return fmt.Errorf("%s has %d of %d workers", a.App, a.Ready, a.Workers)
			}
		}
		return err
	})
	for _, a := range slices.DeleteFunc(status.Apps, func(a api.AppStatus) bool { return a.Stopped }) {
		app := tenants.App{Name: a.App, Project: a.Project, IsSite: len(a.URLs) > 0}
		folders, variables := c.workersOf(a.App)
		if a.Step != "" { // exec gets the environment of the step's next run
			r := c.nodes[0].Run("exec", fmt.Sprint(a.ID), "--", "env")
			if strings.Contains(r.Err, "no worker has started on them") { // it has moved, and is checked after its first run there
				continue
			} else if variables = strings.Fields(r.Out); r.Code != 0 {
				c.t.Fatalf("exec %s: %s", a.App, r.Err)
			}
		}
		for _, variable := range variables {
			if name, value, _ := strings.Cut(variable, "="); name == "OWNER" {
				app.Owner = value
			} else if name == "TOKEN" {
				app.Secret = value
			}
		}
		for _, folder := range folders {
			entries, _ := os.ReadDir(filepath.Join(folder, "uploads")) // only a site has that folder
			for _, entry := range entries {
				app.Files = append(app.Files, entry.Name())
			}
		}
		apps = append(apps, app)
	}
	return apps
}
