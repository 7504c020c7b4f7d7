package join

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/store"
)

// Times of joining.
const (
	helloLimit = 2 * time.Second
	joinEvery  = time.Second     // between tries while this server belongs to no cluster, or is alone
	seekEvery  = 5 * time.Second // between rounds of greetings in a cluster that stands
	checkEvery = time.Minute     // the same while nobody is missing, unless the members change
	remindTime = 30 * time.Second
	protocol   = 1 // version of the peers' routes
)

// hello is how this server describes itself to a peer.
func (j *Joiner) hello() api.Hello {
	h := api.Hello{Node: j.Cluster.Node, ID: j.ID, Addr: j.Addr, Version: j.opts.Version, Protocol: protocol, Members: 1,
		Level: feature.Current}
	if j.Cluster.Store == nil {
		return h
	}
	st := j.Cluster.Store.State()
	h.Cluster, h.Configured = st.ID, st.Apps.Len() > 0
	if alive := j.Cluster.CountAlive(); alive > 0 {
		h.Members = alive
	}
	// Its own cluster and nobody else's: founded, and never joined by another.
	h.Fresh = h.Cluster != "" && len(j.Cluster.Store.Servers()) <= 1 && h.Members <= 1 && len(st.Lost) == 0
	return h
}

// greetPeer exchanges hellos with the node at addr.
func (j *Joiner) greetPeer(ctx context.Context, addr string) (api.Hello, endpoints, error) {
	ctx, cancel := context.WithTimeout(ctx, helloLimit)
	defer cancel()
	var used atomic.Value // the client dials on another goroutine
	c := api.NewClient(func(ctx context.Context) (net.Conn, error) {
		conn, err := j.Cluster.Mux.Dial(ctx, peerport.API, addr)
		if err == nil {
			used.Store(endpoints{local: parseIP(conn.LocalAddr().String()), remote: parseIP(conn.RemoteAddr().String())})
		}
		return conn, err
	})
	defer c.Close()
	h, err := api.Ask(ctx, c, api.OpHello, j.hello())
	via, _ := used.Load().(endpoints)
	return h, via, err
}

// othersHaveCluster asks the other join addresses, once, whether there is a cluster already: a seed whose disk was wiped must not found
// another.
func (j *Joiner) othersHaveCluster() bool {
	for _, addr := range j.Join[1:] {
		if own(addr, j.opts.Settings) {
			continue
		}
		if h, _, err := j.greetPeer(context.Background(), addr); err == nil && h.Cluster != "" {
			j.log.Info("a cluster exists already, joining it", "addr", addr)
			return true
		}
	}
	return false
}

// Run brings this server into its cluster and greets, for as long as it runs, join addresses and servers of the configuration: they may be
// of a part of the cluster that was cut off, or of a server whose disk was wiped.
func (j *Joiner) Run(ctx context.Context) {
	var lookUps, following sync.WaitGroup
	defer lookUps.Wait()
	defer following.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if j.contacts.monitor != nil {
		following.Go(func() { j.contacts.monitor.Run(ctx) })
	}
	waiting, by := &reminder{}, newNames(&lookUps)
	changes := j.Cluster.Gossip.Watch(ctx)
	for {
		fresh := j.Cluster.Store.State().ID == "" // belongs to no cluster yet: a mistake is the operator's to see now
		settled, complete := true, true
		targets, wrongKeys := j.targets(ctx, by), 0
		for _, addr := range targets {
			member, err := j.joinBy(ctx, addr)
			if errors.Is(err, peerport.ErrWrongKey) {
				wrongKeys++
			}
			settled, complete = settled && (member || err != nil), complete && member
			switch {
			case ctx.Err() != nil:
				return
			case err == nil:
			case api.CodeOf(err) == api.CodeGivenUp:
				j.stopAsGivenUp()
				return
			case api.CodeOf(err) == api.CodeExpelled:
				j.opts.Shutdown(err)
				return
			case fresh && final(err):
				j.opts.Shutdown(fmt.Errorf("cannot join %s: %w", addr, Explain(err)))
				return
			case waiting.due(addr, Explain(err).Error()):
				j.log.Warn("waiting for a join address", "addr", addr, "reason", Explain(err))
			}
		}
		j.noteWrongKeys(wrongKeys, len(targets))
		j.triedAll.Store(true)
		pause := seekEvery
		if fresh && !j.isOneOfMany() || !settled || j.Cluster.CountAlive() <= 1 {
			pause = joinEvery
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		inDoubt := j.doubtsAddress()
		if pause == seekEvery && complete && !inDoubt && j.areAllServersAlive() { // each greeting costs a TLS handshake
			select {
			case <-changes:
			case <-time.After(checkEvery - seekEvery):
			case <-ctx.Done():
				return
			}
		}
	}
}

// Rejoined reports whether this node has found another server of its cluster since it started, or has tried in vain.
func (j *Joiner) Rejoined() bool { return j.triedAll.Load() || j.Cluster.CountAlive() > 1 }

// greetings is how many addresses are greeted in one round at the most (count).
const greetings = 8

// Beyond manyMembers, each server greets less: together they still reach every address, and the seed has time to lead.
const (
	manyMembers        = 17
	greetingsAmongMany = 2
)

// isOneOfMany reports whether this server can leave most greetings to others. One that doubts its own address needs the answers itself.
func (j *Joiner) isOneOfMany() bool {
	return j.Cluster.CountAlive() > manyMembers && !j.doubtsAddress()
}

func (j *Joiner) doubtsAddress() bool {
	return j.contacts.monitor != nil && j.contacts.monitor.IsInDoubt()
}

// targets are the addresses to greet in this round: servers of the configuration and join addresses, a random few if they are many. Living
// members are among them: a server whose disk was wiped answers to its old name, and only a greeting tells that it is another.
// Names are looked up anew each time. Where servers are known, no name is waited for, and one that does not resolve is passed over.
func (j *Joiner) targets(ctx context.Context, by *names) []string {
	var out []string
	seen := map[string]bool{j.Addr: true}
	add := func(addr string, forms []string) {
		forms = append(forms, addr)
		if slices.ContainsFunc(forms, func(a string) bool { return seen[a] }) {
			return
		}
		for _, a := range forms {
			seen[a] = true
		}
		out = append(out, addr)
	}
	limit := farAway
	for _, s := range j.Cluster.Store.Servers() {
		if s.ID != j.ID {
			add(s.Addr, nil)
			limit = nameLimit
		}
	}
	for i, addr := range j.Join {
		forms := by.forms(ctx, addr, limit)
		mine := ownForms(addr, forms, j.opts.Settings)
		if mine && i == 0 && limit == farAway {
			j.handleOwnSeed(ctx, forms)
		}
		if mine || len(forms) == 0 && limit == nameLimit {
			continue
		}
		add(addr, forms)
	}
	most := greetings
	if j.isOneOfMany() {
		most = greetingsAmongMany
	}
	if len(out) > most {
		rand.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
		out = out[:most]
	}
	return out
}

// farAway is longer than any look-up takes.
const farAway = time.Hour

// areAllServersAlive reports whether each server of the configuration is a living member.
func (j *Joiner) areAllServersAlive() bool {
	return !slices.ContainsFunc(j.Cluster.Store.Servers(), func(s store.Server) bool {
		m, ok := j.Cluster.MemberByID(s.ID)
		return !ok || m.Status != mesh.Alive
	})
}

// isMember reports whether the node that answered is a living member.
func (j *Joiner) isMember(h api.Hello) bool {
	m, ok := j.Cluster.Members()[h.Node]
	return ok && m.ID == h.ID && m.Status.Up()
}

// errWaits means that the peer belongs to no cluster itself yet.
var errWaits = errors.New("it waits for a cluster itself")

// joinBy greets the server at addr and joins it, unless each is a living member to the other: then member is true. A server that has moved is no
// member to others until its old address has failed, and nothing but an exchange of state tells them that it is there.
func (j *Joiner) joinBy(ctx context.Context, addr string) (member bool, err error) {
	h, via, err := j.greetPeer(ctx, addr)
	if err != nil {
		return false, err
	}
	if h.ID == j.ID {
		return true, nil
	}
	mine := j.hello()
	if err := checkVersions(h, mine); err != nil {
		return false, err
	}
	switch {
	case j.Cluster.IsGivenUp(h.ID):
		return false, fmt.Errorf("%s (%s) was given up, and is about to end", h.Node, h.ID)
	case h.Cluster == "":
		return false, errWaits
	case (mine.Cluster == "" || mine.Cluster == h.Cluster) && !j.recordHello(h, via, true):
		return false, errAddressUnstable
	case mine.Cluster == h.Cluster && j.isMember(h) && !h.Unseen:
		return true, nil
	case mine.Cluster == "" || mine.Cluster == h.Cluster:
		_, err := j.Cluster.Gossip.Join(ctx, []string{addr})
		return false, err
	case yields(mine, h):
		j.opts.Shutdown(&YieldError{Cluster: h.Cluster, Addr: addr})
		return false, nil
	case yields(h, mine):
		return false, fmt.Errorf("%s has founded an empty cluster of its own and is about to give it up", h.Node)
	}
	return false, otherCluster(mine, h)
}

func otherCluster(mine, theirs api.Hello) error {
	return api.Errorf(api.CodeConflict, "to merge, stop one of them, empty its data folder and start it again",
		"%s belongs to another cluster (%s) than this server (%s), under the same key", theirs.Node, theirs.Cluster, mine.Cluster)
}

// final reports whether trying again cannot help a server that is new.
func final(err error) bool {
	return errors.Is(err, peerport.ErrWrongKey) || errors.Is(err, peerport.ErrPeerInsecure) || errors.Is(err, peerport.ErrPeerSecure) ||
		api.CodeOf(err) == api.CodeConflict || api.CodeOf(err) == api.CodeInvalid || api.CodeOf(err) == api.CodeOutdated
}

// Explain adds the remedy to errors of the peer port.
func Explain(err error) error {
	var op *net.OpError
	switch {
	case errors.Is(err, peerport.ErrWrongKey):
		return fmt.Errorf("%w than this server; copy cluster.key from it", peerport.ErrWrongKey)
	case errors.Is(err, peerport.ErrPeerInsecure):
		return peerport.ErrPeerInsecure
	case errors.Is(err, peerport.ErrPeerSecure):
		return peerport.ErrPeerSecure
	case errors.As(err, &op) && op.Err != nil:
		return op.Err
	case errors.Is(err, context.DeadlineExceeded):
		return errors.New("no answer")
	}
	return err
}

// reminder keeps a repeated complaint to one line in a while.
type reminder struct {
	said map[string]string
	when map[string]time.Time
}

func (r *reminder) due(key, text string) bool {
	if r.said == nil || len(r.said) >= maxObservedAddrs { // temporary servers bring ever new addresses
		r.said, r.when = make(map[string]string), make(map[string]time.Time)
	}
	if r.said[key] == text && time.Since(r.when[key]) < remindTime {
		return false
	}
	r.said[key], r.when[key] = text, time.Now()
	return true
}
