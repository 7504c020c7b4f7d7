package cli

import (
	"cmp"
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
	"meshnode/cmd/meshnode/servers"
	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// nodeLocator, stored in console.places, holds the default locations in which a command looks for a node, and the means to connect.
type nodeLocator struct {
	userDir  string // data folder of the user's own node
	rootDir  string // data folder of root's node, for users without their own
	contexts connect.ContextStore
	tunnel   *connect.Tunnel // the command's way to a context's cluster; nil until needed
	dial     func(socket, skippedContext string) connect.Dialer
}

func newNodeLocator() nodeLocator {
	l := nodeLocator{userDir: config.DefaultDataDir(os.Environ()), rootDir: systemd.DataDir, dial: connect.DialSocket}
	if folder, err := os.UserConfigDir(); err == nil { // on error there are no contexts; "context add" explains why
		l.contexts.Folder = filepath.Join(folder, "meshnode")
	}
	return l
}

// isServer reports whether this machine belongs to a cluster: a node runs here, or root's node is set up but stopped.
func (l nodeLocator) isServer() bool {
	return (l.userDir != "" && stat.MayExist(filepath.Join(l.userDir, config.SocketName))) ||
		stat.MayExist(filepath.Join(l.rootDir, config.SocketName)) ||
		stat.MayExist(filepath.Join(l.rootDir, config.IdentityFile))
}

// namedContext is a context (a cluster's saved addresses and credentials) with its name, which is empty for a bare ssh:// address.
type namedContext struct {
	name string
	connect.Context
	isFixed bool // the command must reach exactly this server
}

// resolveContext returns the command's context, or nil. The precedence is: flags, environment variables, a local node, the current context.
func (t *target) resolveContext(c *console) (*namedContext, error) {
	switch {
	case connect.IsSSH(t.addr) && t.cert != "":
		return nil, usagef("SSH needs no certificate; leave out -cert")
	case connect.IsSSH(t.addr):
		return newSSHContext(t.context, t.addr)
	case t.context == connect.NoContext:
		return nil, nil
	case t.context != "":
		if t.cert != "" || t.dataDir != "" {
			return nil, usagef("-context already selects the cluster and the certificate; leave out -cert and -data-dir")
		}
		return t.loadContext(c, t.context)
	case t.cert != "" ||
		t.dataDir != "" ||
		(t.addr != "" && (local.HasNode || strings.Contains(t.addr, "/"))):
		return nil, nil // in a client-only build, a bare -addr instead selects a server of the context
	}
	name := c.getenv("CONTEXT")
	for _, key := range []string{"ADDR", "DATA_DIR"} {
		switch {
		case c.getenv(key) == "":
		case (name == "" || name == connect.NoContext) && connect.IsSSH(c.getenv(key)):
			return newSSHContext("", c.getenv(key))
		case name == "" || name == connect.NoContext:
			return nil, nil
		default:
			return nil, usagef("MESHNODE_CONTEXT and MESHNODE_%s both select a node; unset one of them, or use a flag", key)
		}
	}
	if name != "" {
		return t.loadContext(c, name)
	}
	name, err := c.places.contexts.ReadCurrent()
	switch {
	case c.places.isServer(): // the local node wins, so ignore err; t.passed names the skipped context in errors
		t.passed = name
		return nil, nil
	case err != nil || name == "":
		return nil, err
	}
	return t.loadContext(c, name)
}

func (t *target) loadContext(c *console, name string) (*namedContext, error) {
	if name == connect.NoContext {
		return nil, nil
	}
	saved, err := c.places.contexts.LoadContext(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, c.unknownContextError(name)
	}
	if err == nil && t.addr != "" && saved.UsesSSH() {
		if addr := findSSHAddress(saved, t.addr); connect.IsSSH(addr) {
			saved.Addresses = []string{addr}
			return &namedContext{name: name, Context: saved, isFixed: true}, nil
		}
		return nil, usagef("the context %s has no server %q; it has %s. For another one: -addr ssh://root@%[2]s", name, t.addr,
			strings.Join(saved.Addresses, ", "))
	} else if err == nil && t.addr != "" {
		var addr string
		if addr, err = config.JoinHostPort(t.addr, config.PeerPort); err != nil || strings.Contains(t.addr, "/") {
			return nil, usagef("with -context, -addr must be a server address, like web-1:%s", config.PeerPort)
		}
		saved.Addresses = []string{addr}
	}
	return &namedContext{name: name, Context: saved, isFixed: t.addr != "" || t.needsOneServer}, err
}

func (c *console) unknownContextError(name string) error {
	names, err := c.places.contexts.ListNames()
	if err != nil {
		return err
	}
	if suggestion := config.Nearest(name, names); suggestion != "" {
		return usagef("there is no context %q; did you mean %s?", name, suggestion)
	}
	return usagef("there is no context %q; to list them: meshnode context list; to add it: meshnode context add", name)
}

// requireSingleServer rejects a context that may connect to any of its servers, for commands that act on one specific server.
func (t *target) requireSingleServer(c *console) error {
	t.needsOneServer = true
	nc, err := t.resolveContext(c)
	if err != nil ||
		nc == nil ||
		t.addr != "" ||
		(nc.UsesSSH() && len(nc.Addresses) == 1) {
		return err
	}
	return usagef("this command acts on one server, but a context may reach any; name it, like: -context %s -addr %s", nc.name,
		nc.Addresses[0])
}

// newClient returns a client for the context's best server. The client prints the context's name before its first change.
func (nc *namedContext) newClient(c *console) (client *api.Client, err error) {
	if !nc.UsesSSH() {
		err = nc.checkCertificate()
	}
	if err != nil {
		return nil, err
	}
	if c.places.tunnel == nil {
		opts := connect.TunnelOptions{Name: nc.name, Context: nc.Context, Environ: c.environ, Notices: c.errs}
		if !nc.isFixed {
			opts.Store = &c.places.contexts
		}
		c.places.tunnel = connect.NewTunnel(opts)
	}
	client = api.NewClient(c.places.tunnel.Dial)
	client.Operator = c.nameOperator()
	if nc.UsesSSH() && nc.name != "" {
		client.Remedies = servers.NewRemedies()
	}
	if client.Remote = true; nc.name != "" {
		client.BeforeChange(sync.OnceFunc(func() { c.say("context %s: %s", nc.name, strings.Join(nc.ListCurrent(), ", ")) }))
	}
	return client, nil
}

// nameOperator prefers the person who has started a CI job to the runner's account.
func (c *console) nameOperator() string {
	host, _ := os.Hostname()
	host, _, _ = strings.Cut(host, ".")
	user := cmp.Or(c.variable("GITHUB_ACTOR"), c.variable("GITLAB_USER_LOGIN"), c.variable("USER"), c.variable("LOGNAME"),
		fmt.Sprint("uid ", os.Getuid()))
	return user + "@" + host
}

func (nc *namedContext) checkCertificate() error {
	cert, err := connect.ReadCertificate([]byte(nc.Certificate))
	replaceCmd := fmt.Sprintf("meshnode context add -replace %s %s -cert <file>", nc.name, strings.Join(nc.Addresses, " "))
	switch {
	case err != nil:
		return fmt.Errorf("the context %s has no usable certificate; replace it: %s", nc.name, replaceCmd)
	case time.Now().After(cert.Expires):
		return fmt.Errorf("the certificate of context %s expired on %s; run meshnode operator create %s on a server, then: %s",
			nc.name, utcTime(cert.Expires), api.ShellQuote(cert.Name), replaceCmd)
	}
	return nil
}
