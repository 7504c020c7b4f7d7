package connect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/node/portable/api"
)

// headStart is how long a server may be silent before the next is tried beside it.
const headStart = 700 * time.Millisecond

// link is a way to one server's node, or the reason why there is none.
type link struct {
	addr      string
	mayPrompt bool
	dial      Dialer
	close     func()
	identity  api.Identity
	took      time.Duration
	err       error
}

// chooser finds the best server of a context; see DESIGN.md.
type chooser struct {
	name  string // of the context; empty for a bare address
	saved Context
	// open fills in a link's dial and identity. The link lasts until ctx ends.
	open    func(ctx context.Context, l *link) error
	running *sync.WaitGroup

	waiting, repeat []string
	started, usable []*link
	failures        map[string]error
	results         chan *link
	pending         int
}

func (c *chooser) choose(ctx context.Context) (chosen *link, _ error) {
	c.waiting, c.failures = c.saved.listInOrder(), make(map[string]error)
	c.results = make(chan *link, 2*len(c.waiting))
	defer func() {
		for _, l := range c.started {
			if l != chosen {
				l.close()
			}
		}
	}()
	patience := headStart + 2*time.Duration(c.saved.LoginSeconds)*time.Second
	for c.startNext(ctx); c.pending > 0; c.startNext(ctx) {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(patience):
			if len(c.waiting) == 0 && len(c.usable) > 0 {
				return c.settle()
			}
		case l := <-c.results:
			c.pending--
			if !c.accept(l) {
				continue
			}
			patience = max(patience, headStart+l.took)
			if l.identity.Quorum && (c.saved.Cluster != "" || len(l.identity.Servers) >= len(c.saved.Addresses)) {
				return c.settle()
			}
		}
	}
	return c.settle()
}

func (c *chooser) startNext(ctx context.Context) {
	if c.pending == 0 && len(c.repeat) > 0 && len(c.waiting) == 0 {
		c.waiting, c.repeat = c.repeat[:1], c.repeat[1:]
	}
	if len(c.waiting) == 0 {
		return
	}
	l := &link{addr: c.waiting[0], mayPrompt: c.pending == 0 && slices.Contains(c.saved.Addresses, c.waiting[0])}
	ctx, l.close = context.WithCancel(ctx)
	c.waiting, c.started, c.pending = c.waiting[1:], append(c.started, l), c.pending+1
	c.running.Go(func() {
		begun := time.Now()
		l.err = c.open(ctx, l)
		l.took = time.Since(begun)
		c.results <- l
	})
}

func (c *chooser) accept(l *link) bool {
	switch id := l.identity.Cluster; {
	case l.err != nil:
		c.failures[l.addr] = l.err
		if !l.mayPrompt && needsPrompt(l.err) && slices.Contains(c.saved.Addresses, l.addr) {
			c.repeat = append(c.repeat, l.addr)
		}
		return false
	case c.saved.Cluster != "" &&
		id != c.saved.Cluster &&
		(id != "" || len(c.saved.listInOrder()) > 1):
		c.failures[l.addr] = fmt.Errorf("it is not in the context's cluster, so nothing was sent; "+
			"if you have founded the cluster anew: meshnode context add -replace %s ADDRESS", c.name)
		return false
	}
	c.usable = append(c.usable, l)
	return true
}

// settle returns the first usable link with a majority, or else the first.
func (c *chooser) settle() (*link, error) {
	if len(c.usable) == 0 {
		return nil, c.describeFailures()
	}
	best := c.usable[max(0, slices.IndexFunc(c.usable, func(l *link) bool { return l.identity.Quorum }))]
	for _, l := range c.usable {
		if l.identity.Cluster != best.identity.Cluster && l.identity.Cluster != "" && best.identity.Cluster != "" {
			return nil, c.newDialError(fmt.Errorf("%s and %s are in different clusters; name the right servers: "+
				"meshnode context add -replace %s ADDRESS", best.addr, l.addr, c.name))
		}
	}
	return best, nil
}

// describeFailures lists the saved addresses, grouped by reason.
func (c *chooser) describeFailures() error {
	var reasons []string
	addrsByReason := make(map[string][]string)
	for _, addr := range c.saved.Addresses {
		reason := describeDialFailure(c.failures[addr])
		if !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
		addrsByReason[reason] = append(addrsByReason[reason], addr)
	}
	for i, reason := range reasons {
		reasons[i] = strings.Join(addrsByReason[reason], ", ") + ": " + reason
	}
	return c.newDialError(errors.New(strings.Join(reasons, "; ")))
}

func (c *chooser) newDialError(err error) error {
	if c.name == "" {
		return &DialError{Remote: true, Path: "the server", Err: err}
	}
	return &DialError{Remote: true, Path: "the context " + c.name, Err: err}
}
