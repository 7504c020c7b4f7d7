package capacity

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// provider is a fake cloud provider that boots real nodes in network namespaces and powers them off. Machine names must be unique, as at
// Hetzner.
type provider struct {
	t        *testing.T
	lab      *lab.Lab
	first    *lab.Node
	cores    float64 // CPU quota per server; 0 = none
	bootTime time.Duration
	// hook, if not nil, is called before and after each API call, with "before create", "after remove" and so on.
	hook func(moment string)

	mu       sync.Mutex // guards all below
	machines map[string]*machine
	created  []time.Time
	duds     int // how many of the next machines never boot
}

type machine struct {
	boot *time.Timer
	node *lab.Node
}

func newProvider(t *testing.T, cores float64, bootTime time.Duration) *provider {
	t.Helper()
	lab.NeedNode(t)
	p := &provider{t: t, lab: lab.New(t, 1), cores: cores, bootTime: bootTime, machines: make(map[string]*machine)}
	if !p.lab.Spaces() {
		t.Skip("needs network namespaces")
	}
	if cores > 0 {
		fixture.LimitCPU(t, p.lab.Host(1), cores)
	}
	p.first = p.lab.Host(1).Prepare()
	bin := t.TempDir()
	if err := os.Symlink(lab.Binary(t), filepath.Join(bin, "meshnode")); err != nil {
		t.Fatal(err)
	}
	p.first.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH")}
	p.first.Restart()
	p.first.Voters(20*time.Second, 1, 1)
	return p
}

// deployJob deploys scale.js as the manual says, with commands that call the provider.
func (p *provider) deployJob(env ...string) {
	p.t.Helper()
	socket := filepath.Join(p.first.Dir, "provider")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		p.t.Fatal(err)
	}
	server := &http.Server{Handler: p, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	p.t.Cleanup(func() {
		_ = server.Shutdown(context.Background())
		for _, name := range p.listNames() {
			p.remove(name)
		}
	})
	call := fmt.Sprintf(`node -e "http.get({socketPath: '%s', path: process.argv[1]}, (r) => process.exit(+(r.statusCode > 200)))" `,
		socket)
	args := []string{"deploy", "-n", "scale", "-total", "1", "-settle", "0", "-manages-cluster", "-secret-env", "CLUSTER_KEY=the-key"}
	folder := fixture.Mkdir(p.t, filepath.Join(filepath.Dir(p.first.Dir), "cloud"))
	fixture.RunShell(p.t, lab.Path(p.t, "deploy/examples"), "cp -rp cloud/. cloud-init.yaml "+folder)
	for _, e := range append(env, "CREATE=grep -q KEY=the-key $USER_DATA && "+call+"/create/$NAME", "REMOVE="+call+"/remove/$NAME") {
		args = append(args, "-env", e)
	}
	if r := p.first.RunIn(folder, lab.Binary(p.t), append(args, "scale.js")...); r.Code != 0 {
		p.t.Fatal(r.Err)
	}
	p.t.Cleanup(func() { p.t.Log(p.first.Run("logs", "-n", "50", "scale").Out) })
}

func (p *provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	action, name, _ := strings.Cut(r.URL.Path[1:], "/")
	callHook := func(when string) {
		if p.hook != nil {
			p.hook(when + " " + action)
		}
	}
	defer callHook("after")
	if callHook("before"); action == "remove" {
		p.remove(name)
	} else if !p.create(name) {
		w.WriteHeader(http.StatusConflict)
	}
}

func (p *provider) create(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.machines[name] != nil {
		return false
	}
	m, dud := &machine{}, p.duds > 0
	p.machines[name], p.created, p.duds = m, append(p.created, time.Now()), p.duds-1
	m.boot = time.AfterFunc(p.bootTime, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.machines[name] != m || dud {
			return
		}
		host := p.lab.AddHost()
		if p.cores > 0 {
			fixture.LimitCPU(p.t, host, p.cores)
		}
		m.node = host.Start("-node", name, "-join", p.first.IP, "-temporary")
	})
	return true
}

func (p *provider) remove(name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if m := p.machines[name]; m != nil && !m.boot.Stop() && m.node != nil {
		m.node.Cut()
		m.node.Kill()
	}
	delete(p.machines, name)
}

func (p *provider) listNames() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Sorted(maps.Keys(p.machines))
}

func (p *provider) listCreations() []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.created)
}
