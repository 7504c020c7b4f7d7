package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/local"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/node/config"
	"meshnode/node/host/stat"
)

// places are where a verb looks for what it was not told.
type places struct {
	own      string // data folder of the user's own node
	root     string // that of root's node, which most operators mean who have none of their own
	contexts connect.ContextStore
	tunnel   *connect.Tunnel // of the running command, once it has needed one
	dial     func(socket, passed string) connect.Dialer
}

func realPlaces() places {
	p := places{own: config.DefaultDataDir(os.Environ()), root: rootData, dial: connect.DialSocket}
	if folder, err := os.UserConfigDir(); err == nil { // without one there are no contexts, and adding one says why
		p.contexts.Folder = filepath.Join(folder, "meshnode")
	}
	return p
}

// server reports whether this machine is one of a cluster's: a node runs here, or root's node did and will again.
func (p places) server() bool {
	return p.own != "" && stat.MayExist(filepath.Join(p.own, config.SocketName)) || stat.MayExist(filepath.Join(p.root, config.SocketName)) ||
		stat.MayExist(filepath.Join(p.root, config.IdentityFile))
}

// reached is a cluster as a context leads to it.
type reached struct {
	name string
	connect.Context
}

// chosen returns the context by which the verb reaches its cluster, nil for none. A flag counts before a variable, both before a node of this machine, and that
// before the context in use: who types a verb on a server means that server, whatever he has put in use there once.
func (t *target) chosen(c *console) (*reached, error) {
	switch {
	case connect.IsSSH(t.addr) && t.cert != "":
		return nil, usagef("SSH needs no certificate; leave out -cert")
	case connect.IsSSH(t.addr):
		return bySSH(t.context, t.addr)
	case t.context == connect.NoContext:
		return nil, nil
	case t.context != "":
		if t.cert != "" || t.dataDir != "" {
			return nil, usagef("-context says which cluster is meant, and by which certificate; leave out -cert and -data-dir")
		}
		return t.by(c, t.context)
	case t.cert != "" || t.dataDir != "" || t.addr != "" && (local.HasNode || strings.Contains(t.addr, "/")):
		return nil, nil // without a node in this program, a bare -addr can only mean a server of the context
	}
	name := c.getenv("CONTEXT")
	for _, other := range []string{"ADDR", "DATA_DIR"} {
		switch {
		case c.getenv(other) == "":
		case (name == "" || name == connect.NoContext) && connect.IsSSH(c.getenv(other)):
			return bySSH("", c.getenv(other))
		case name == "" || name == connect.NoContext:
			return nil, nil
		default:
			return nil, usagef("MESHNODE_CONTEXT and MESHNODE_%s both say which node is meant; unset one of them, or say it by a flag", other)
		}
	}
	if name != "" {
		return t.by(c, name)
	}
	name, err := c.places.contexts.ReadCurrent()
	switch {
	case c.places.server(): // where it stands is no reason to fail what is about this server
		t.passed = name
		return nil, nil
	case err != nil || name == "":
		return nil, err
	}
	return t.by(c, name)
}

// by returns the context of that name. Beside it -addr names one server of its cluster.
func (t *target) by(c *console, name string) (*reached, error) {
	if name == connect.NoContext {
		return nil, nil
	}
	saved, err := c.places.contexts.LoadContext(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, c.noSuchContext(name)
	}
	if err == nil && t.addr != "" && saved.UsesSSH() {
		if addr := findSSHAddress(saved, t.addr); connect.IsSSH(addr) {
			return bySSH(name, addr)
		}
		return nil, usagef("the context %s has no server %q; it has %s. For another one: -addr ssh://root@%[2]s", name, t.addr,
			strings.Join(saved.Addresses, ", "))
	} else if err == nil && t.addr != "" {
		var addr string
		if addr, err = config.JoinHostPort(t.addr, config.PeerPort); err != nil || strings.Contains(t.addr, "/") {
			return nil, usagef("-addr beside -context is the address of a server, like web-1:%s", config.PeerPort)
		}
		saved.Addresses = []string{addr}
	}
	return &reached{name: name, Context: saved}, err
}

func (c *console) noSuchContext(name string) error {
	names, err := c.places.contexts.ListNames()
	if err != nil {
		return err
	}
	if near := config.Nearest(name, names); near != "" {
		return usagef("there is no context %q; did you mean %s?", name, near)
	}
	return usagef("there is no context %q; to see those that there are: meshnode context list; to add it: meshnode context add", name)
}

// oneServer refuses a context where a verb is about a single server: which of the cluster's answers is left to chance.
func (t *target) oneServer(c *console) error {
	r, err := t.chosen(c)
	if err != nil || r == nil || t.addr != "" || r.UsesSSH() && len(r.Addresses) == 1 {
		return err
	}
	return usagef("this is about one server, and a context leads to any of its cluster; name it, like: -context %s -addr %s", r.name, r.Addresses[0])
}

// client returns a client of the first server of the cluster that answers. Before it changes anything it says which cluster that is.
func (r *reached) client(c *console) (client *api.Client, err error) {
	if r.UsesSSH() {
		client = r.sshClient(c)
	} else if client, err = r.certificateClient(); err != nil {
		return nil, err
	}
	if client.Remote = true; r.name != "" {
		client.BeforeChange(sync.OnceFunc(func() { c.say("context %s: %s", r.name, strings.Join(r.Addresses, ", ")) }))
	}
	return client, nil
}

func (r *reached) certificateClient() (*api.Client, error) {
	pass, err := connect.ReadCertificate([]byte(r.Certificate))
	again := fmt.Sprintf("meshnode context add -replace %s %s -cert <file>", r.name, strings.Join(r.Addresses, " "))
	switch {
	case err != nil:
		return nil, fmt.Errorf("the context %s has no certificate that can be used; give it another: %s", r.name, again)
	case time.Now().After(pass.Expires):
		return nil, fmt.Errorf("the certificate of the context %s has expired on %s; have another made on one of the servers (meshnode operator create %s), then: %s",
			r.name, utcTime(pass.Expires), api.Word(pass.Name), again)
	}
	return api.NewClient(connect.DialContext(r.name, r.Context)), nil
}

// elsewhereThan reports whether this machine is none of the cluster's servers. Who comes through a socket, and not by SSH, is on one.
func elsewhereThan(ctx context.Context, client *api.Client) bool {
	if client.Remote {
		return true
	}
	me, err := api.Ask(ctx, client, api.OpWhoAmI, api.None{})
	return err == nil && me.Via == api.ViaRemote
}

// fewestCores is what a negative number of instances is taken from, where this machine is no server; 0 where it is one.
func fewestCores(client *api.Client, status api.Status) (cores int) {
	for _, m := range status.Members {
		if client.Remote && m.Status == "alive" && !m.NoWorkers && m.Cores > 0 {
			cores = min(m.Cores, cmp.Or(cores, m.Cores))
		}
	}
	return cores
}

// useServersCores has -i count from the servers' cores.
func useServersCores(ctx context.Context, client *api.Client, flags *appfile.Flags) {
	if client.Remote && flags.Says("i") {
		status, _ := api.Ask(ctx, client, api.OpStatus, api.None{}) // the next request reports a node that does not answer
		flags.Servers.Cores = fewestCores(client, status)
	}
}
