package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/node/portable/api"
)

// Options configures Open.
type Options struct {
	Contexts            connect.ContextStore
	Context             string // name of the cluster's saved address list; need not exist yet
	Executable, Version string
	Environ             []string
	Operator            string    // see api.Client
	Notices             io.Writer // receives ssh's stderr during a slow login
	Printf              func(format string, args ...any)
	// AskPassword prompts for a login's sudo password. attempt starts at 0.
	AskPassword func(login string, attempt int) (string, error)
}

// Cluster holds SSH sessions to servers, each running an agent (a temporary meshnode process that does the setup). Callers must Close it.
type Cluster struct {
	opts         Options
	savedContext connect.Context
	servers      []*server         // the context's servers come first
	passwords    map[string]string // sudo passwords by user name
}

type server struct {
	addr      string
	ssh       connect.SSHAddress
	savedNode string // its name, as the context remembers it
	inArgs    bool   // given on the command line
	err       error  // why the login or the agent failed
	login     *connect.Login
	account   account
	operator  string
	report    func(msg string)

	setup.Facts
	clockOffset time.Duration // the server's clock minus this machine's
}

// Open logs in to the context's servers and the named servers. It fails if a named server is unreachable.
func Open(ctx context.Context, opts Options, named []string) (*Cluster, error) {
	c := &Cluster{opts: opts, passwords: map[string]string{}}
	var err error
	if c.savedContext, err = opts.Contexts.LoadContext(opts.Context); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	} else if err == nil && !c.savedContext.UsesSSH() {
		return nil, fmt.Errorf("the context %s uses a certificate, and this needs SSH; name another with -context", opts.Context)
	}
	for _, addr := range slices.Concat(c.savedContext.Addresses, named) {
		s := &server{addr: addr, inArgs: slices.Contains(named, addr), savedNode: c.savedContext.Nodes[addr], operator: opts.Operator}
		if s.ssh, err = connect.ParseSSHAddress(addr); err != nil {
			return nil, err
		}
		s.report = func(msg string) { opts.Printf("%s: %s", s.ssh.Host, msg) }
		if !slices.ContainsFunc(c.servers, func(other *server) bool { return other.addr == addr }) {
			c.servers = append(c.servers, s)
		}
	}
	for _, s := range c.servers { // sequential, because ssh and sudo may prompt on the terminal
		s.err = errGone
		if s.inArgs || !slices.Contains(c.savedContext.Gone, s.addr) {
			s.err = c.openRootShell(ctx, s)
		}
	}
	err = forEach(c.filterServers(func(s *server) bool { return s.inArgs }), func(s *server) error { return s.err })
	if err == nil {
		err = forEach(c.filterServers((*server).isReachable), func(s *server) error {
			s.err = c.startAgent(s)
			if s.inArgs { // only a server that the operator has named must answer
				return s.err
			}
			if c.isForeign(s) {
				s.err = errGone
			}
			return nil
		})
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes all SSH sessions.
func (c *Cluster) Close() {
	for _, s := range c.servers {
		if s.login != nil {
			s.login.Close()
		}
	}
}

func (s *server) isReachable() bool { return s.err == nil }
func (s *server) isMember() bool    { return s.isReachable() && s.Status.Cluster != "" }

func (s *server) memberStatus() api.MemberStatus { return FindMember(s.Status, s.Status.Node) }

func (c *Cluster) filterServers(matches func(*server) bool) []*server {
	return slices.DeleteFunc(slices.Clone(c.servers), func(s *server) bool { return !matches(s) })
}

// listMembers returns the servers with a running node, a majority's first. It fails if they belong to different clusters.
func (c *Cluster) listMembers() (members []*server, _ error) {
	for _, s := range c.filterServers((*server).isMember) {
		if c.isForeign(s) {
			return nil, fmt.Errorf("%s belongs to another cluster than the context %s; nothing was changed", s.ssh.Host, c.opts.Context)
		}
		if len(members) > 0 && s.Status.Cluster != members[0].Status.Cluster {
			return nil, fmt.Errorf("%s belongs to another cluster than %s; nothing was changed", s.ssh.Host, members[0].ssh.Host)
		}
		if !slices.ContainsFunc(members, func(m *server) bool { return m.Status.Node == s.Status.Node }) {
			members = append(members, s)
		}
	}
	first := slices.IndexFunc(members, func(s *server) bool { return s.Status.Quorum })
	if first > 0 {
		members[0], members[first] = members[first], members[0]
	}
	return members, nil
}

func (c *Cluster) requireMembers() ([]*server, error) {
	members, err := c.listMembers()
	if err != nil || len(members) > 0 {
		return members, err
	}
	return nil, cmp.Or(forEach(c.servers, func(s *server) error { return cmp.Or(s.err, errStopped) }),
		fmt.Errorf("there is no context %s; add it: meshnode context add %[1]s ssh://root@web-1", c.opts.Context))
}

var errDisconnected = errors.New("the SSH connection has ended; repeat the command")

var errGone = errors.New("it is no longer in the context's cluster")

func (c *Cluster) isForeign(s *server) bool {
	return s.isMember() && c.savedContext.Cluster != "" && s.Status.Cluster != c.savedContext.Cluster
}

// NewRemedies returns the value of api.Client.Remedies for a machine that manages the servers by SSH.
func NewRemedies() *strings.Replacer {
	return strings.NewReplacer("meshnode force-leave", "meshnode server remove", "start new servers with -join",
		"add new servers with meshnode server add", "meshnode -no-workers -join ...", "meshnode server add -no-workers LOGIN")
}

var errStopped = errors.New("its node does not answer; run there: systemctl start meshnode")

// forEach calls fn for the servers concurrently. Each line of the returned error is prefixed with a server's host.
func forEach(servers []*server, fn func(*server) error) error {
	const maxConcurrent = 16
	errs, sem := make([]error, len(servers)), make(chan struct{}, maxConcurrent)
	var wg sync.WaitGroup
	for i, s := range servers {
		sem <- struct{}{}
		wg.Go(func() {
			errs[i] = s.prefixError(fn(s))
			<-sem
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (s *server) prefixError(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(s.ssh.Host + ": " + strings.ReplaceAll(err.Error(), "\n", "\n"+s.ssh.Host+": "))
}

func callAgent[In, Out any](s *server, call setup.Call[In, Out], in In) (out Out, _ error) {
	stream, err := s.login.OpenStream()
	if err != nil {
		return out, errDisconnected
	}
	defer stream.Close()
	return call.Do(stream, in, s.report)
}

func runOnAgent[In any](s *server, call setup.Call[In, api.None], in In) error {
	_, err := callAgent(s, call, in)
	return err
}

// newClient returns an API client for the server's node. Its connections close with the SSH session.
func (s *server) newClient() *api.Client {
	client := api.NewClient(func(context.Context) (net.Conn, error) {
		stream, err := s.login.OpenStream()
		if err != nil {
			return nil, errDisconnected
		}
		if _, err := setup.DialNode.Do(stream, api.None{}, s.report); err != nil {
			stream.Close()
			return nil, &connect.DialError{Remote: true, Path: "the node", Err: err}
		}
		return stream, nil
	})
	client.Operator = s.operator
	return client
}

func (s *server) refreshStatus(ctx context.Context) (err error) {
	s.Status, err = api.Ask(ctx, s.newClient(), api.OpStatus, api.None{})
	return connect.UnwrapDialError(err)
}

// FetchKey saves the cluster's current key on this machine.
func (c *Cluster) FetchKey() error {
	members, err := c.requireMembers()
	if err != nil {
		return err
	}
	return c.saveKey(members[0].Key)
}

func (c *Cluster) saveKey(key string) error {
	isNew, err := c.opts.Contexts.SaveKey(c.opts.Context, key)
	if isNew && err == nil {
		c.opts.Printf("the cluster key is in %s; keep a copy, because a backup cannot be restored without it",
			c.opts.Contexts.KeyPath(c.opts.Context))
	}
	return err
}
