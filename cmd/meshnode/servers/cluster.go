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
	"meshnode/cmd/meshnode/setup"
	"meshnode/node/api"
)

// Options are what Open needs.
type Options struct {
	Contexts connect.ContextStore
	Context  string // it need not exist yet
	// Program is the path of this client, and Version its version.
	Program, Version string
	Environ          []string
	Notices          io.Writer
	Say              func(format string, args ...any)
	// AskPassword asks for the sudo password of a login. attempt counts from 0.
	AskPassword func(login string, attempt int) (string, error)
}

// Cluster is the servers of a context and of a command line, with an agent on each that can be reached. It needs Close.
type Cluster struct {
	o         Options
	saved     connect.Context
	servers   []*server         // the context's first
	passwords map[string]string // by user
}

type server struct {
	addr    string
	ssh     connect.SSHAddress
	isNamed bool  // on the command line
	err     error // why it has no agent
	login   *connect.Login
	account account
	say     func(note string)

	setup.Facts
	clockOffset time.Duration
}

// Open logs in to the servers of the context, and to the named ones, which have to answer.
func Open(ctx context.Context, o Options, named []string) (*Cluster, error) {
	c := &Cluster{o: o, passwords: map[string]string{}}
	var err error
	if c.saved, err = o.Contexts.LoadContext(o.Context); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	} else if err == nil && !c.saved.UsesSSH() {
		return nil, fmt.Errorf("the context %s uses a certificate, and this needs SSH; name another with -context", o.Context)
	}
	for _, addr := range slices.Concat(c.saved.Addresses, named) {
		s := &server{addr: addr, isNamed: slices.Contains(named, addr)}
		if s.ssh, err = connect.ParseSSHAddress(addr); err != nil {
			return nil, err
		}
		s.say = func(note string) { o.Say("%s: %s", s.ssh.Host, note) }
		if !slices.ContainsFunc(c.servers, func(other *server) bool { return other.addr == addr }) {
			c.servers = append(c.servers, s)
		}
	}
	for _, s := range c.servers { // one at a time, because ssh and sudo may ask at the terminal
		s.err = c.logIn(ctx, s)
	}
	err = forEach(c.filter(func(s *server) bool { return s.isNamed }), func(s *server) error { return s.err })
	if err == nil {
		err = forEach(c.filter((*server).isReached), func(s *server) error {
			if s.err = c.startAgent(s); s.isNamed {
				return s.err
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

// Close ends the logins.
func (c *Cluster) Close() {
	for _, s := range c.servers {
		if s.login != nil {
			s.login.Close()
		}
	}
}

func (s *server) isReached() bool { return s.err == nil }
func (s *server) isMember() bool  { return s.isReached() && s.Status.Cluster != "" }

// self is the server's own row of its status.
func (s *server) self() api.MemberStatus { return FindMember(s.Status, s.Status.Node) }

func (c *Cluster) filter(matches func(*server) bool) []*server {
	return slices.DeleteFunc(slices.Clone(c.servers), func(s *server) bool { return !matches(s) })
}

// listMembers returns the servers whose node runs, each once. They have to be of one cluster.
func (c *Cluster) listMembers() (members []*server, _ error) {
	for _, s := range c.filter((*server).isMember) {
		if len(members) > 0 && s.Status.Cluster != members[0].Status.Cluster {
			return nil, fmt.Errorf("%s belongs to another cluster than %s; nothing was changed", s.ssh.Host, members[0].ssh.Host)
		}
		if !slices.ContainsFunc(members, func(m *server) bool { return m.Status.Node == s.Status.Node }) {
			members = append(members, s)
		}
	}
	return members, nil
}

// needMembers is listMembers for commands that cannot found a cluster.
func (c *Cluster) needMembers() ([]*server, error) {
	members, err := c.listMembers()
	if err != nil || len(members) > 0 {
		return members, err
	}
	return nil, cmp.Or(forEach(c.servers, func(s *server) error { return cmp.Or(s.err, errStopped) }),
		fmt.Errorf("there is no context %s; add it: meshnode context add %[1]s ssh://root@web-1", c.o.Context))
}

var errDisconnected = errors.New("the SSH connection has ended; repeat the command")

var errStopped = errors.New("its node does not answer; run there: systemctl start meshnode")

// forEach works on several servers at once. Each line of its error begins with a server.
func forEach(servers []*server, do func(*server) error) error {
	const atOnce = 16
	failures, places := make([]error, len(servers)), make(chan struct{}, atOnce)
	var running sync.WaitGroup
	for i, s := range servers {
		places <- struct{}{}
		running.Go(func() {
			failures[i] = s.nameError(do(s))
			<-places
		})
	}
	running.Wait()
	return errors.Join(failures...)
}

func (s *server) nameError(err error) error {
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
	return call.Do(stream, in, s.say)
}

func tellAgent[In any](s *server, call setup.Call[In, api.None], in In) error {
	_, err := callAgent(s, call, in)
	return err
}

// newClient returns a client of the server's node. Its connections end with the login.
func (s *server) newClient() *api.Client {
	return api.NewClient(func(context.Context) (net.Conn, error) {
		stream, err := s.login.OpenStream()
		if err != nil {
			return nil, errDisconnected
		}
		if _, err := setup.DialNode.Do(stream, api.None{}, s.say); err != nil {
			stream.Close()
			return nil, &connect.DialError{Remote: true, Path: "the node", Err: err}
		}
		return stream, nil
	})
}

func (s *server) refreshStatus(ctx context.Context) (err error) {
	s.Status, err = api.Ask(ctx, s.newClient(), api.OpStatus, api.None{})
	return connect.PlainError(err)
}

// FetchKey saves the cluster's present key on this machine.
func (c *Cluster) FetchKey() error {
	members, err := c.needMembers()
	if err != nil {
		return err
	}
	return c.saveKey(members[0].Key)
}

func (c *Cluster) saveKey(key string) error {
	isNew, err := c.o.Contexts.SaveKey(c.o.Context, key)
	if isNew && err == nil {
		c.o.Say("the cluster key is in %s; keep a copy, because a backup cannot be restored without it", c.o.Contexts.KeyPath(c.o.Context))
	}
	return err
}
