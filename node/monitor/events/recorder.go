package events

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/store/spec"
)

// FileName is that of the events in the data folder.
const FileName = "events.log"

const (
	// keepers is how many servers have all events: the first ones by name that are up.
	keepers = 3
	// batchSize keeps a request below the limit of its body, also if each character is escaped.
	batchSize = 200
	// gatherTime is the pause between two writes, so that a burst costs few. retryTime is the pause after a failure.
	gatherTime, retryTime = 200 * time.Millisecond, 5 * time.Second
)

// Recorder takes this server's events, and has the keepers copy them.
type Recorder struct {
	*Log
	cluster *cluster.View
	log     hclog.Logger
	wake    chan struct{}
	news    chan struct{}
	alert   atomic.Bool // the keepers are to be told, also without an event

	sent map[string]copied // by keeper; only Run uses it
}

// copied is what a keeper has got since it has come up.
type copied struct {
	up     time.Time
	number uint64
}

// NewRecorder reads the file of the events.
func NewRecorder(path string, view *cluster.View, log hclog.Logger) *Recorder {
	return &Recorder{Log: OpenLog(path), cluster: view, log: log, wake: make(chan struct{}, 1), news: make(chan struct{}, 1),
		sent: make(map[string]copied)}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Record notes that something has happened now. Events that several servers see have one ID; others need none. It does not block.
func (r *Recorder) Record(e api.Event) {
	if e = r.stamp(e); e.Text != "" && r.Add(e) {
		signal(r.wake)
		r.announce(e)
	}
}

func (r *Recorder) stamp(e api.Event) api.Event {
	e.ID, e.Node, e.Time = cmp.Or(e.ID, rand.Text()[:16]), r.cluster.Node, cmp.Or(e.Time, time.Now().UTC())
	return e
}

func (r *Recorder) announce(e api.Event) {
	if e.Finding == "" && (e.Severity != "" || e.Kind == "server") {
		signal(r.news)
	}
}

// Alert says that the findings may have changed. It does not block.
func (r *Recorder) Alert() {
	r.alert.Store(true)
	signal(r.wake)
	signal(r.news)
}

// News signals, on this server if it is a keeper, that something has gone wrong or an Alert was given anywhere.
func (r *Recorder) News() <-chan struct{} { return r.news }

// MembersChanged has new keepers get the events. It does not block.
func (r *Recorder) MembersChanged() { signal(r.wake) }

// Run writes and sends the events, and records the changes of the configuration, until ctx ends.
func (r *Recorder) Run(ctx context.Context) {
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { r.followConfiguration(ctx) })
	for again := (<-chan time.Time)(nil); ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-again:
		case <-r.wake:
		}
		sent := r.sendCopies(ctx) // first, because this server's disk may be the trouble
		err := r.save()
		if err != nil && again == nil {
			r.log.Warn("events are not written", "err", err)
		}
		if again = nil; !sent || err != nil {
			again = time.After(retryTime)
		}
		select {
		case <-ctx.Done():
		case <-time.After(gatherTime):
		}
	}
}

// Close writes what has happened since Run has ended.
func (r *Recorder) Close() error { return r.save() }

func (r *Recorder) followConfiguration(ctx context.Context) {
	r.cluster.AwaitCurrent(ctx) // what has happened while this server was away is no news
	var before *spec.Cluster
	for now := range r.cluster.Store.Watch(ctx) {
		if _, self := r.cluster.Keepers(keepers); self && before != nil && before.ID != "" {
			for _, e := range DescribeChange(before, now) {
				r.Record(e)
			}
		}
		before = now
	}
}

// sendCopies gives each keeper what it has not got from here, and reports whether all have taken it.
func (r *Recorder) sendCopies(ctx context.Context) (ok bool) {
	others, _ := r.cluster.Keepers(keepers)
	next, alert := make([]copied, len(others)), r.alert.Swap(false)
	var sending sync.WaitGroup
	var failed atomic.Bool
	for i, m := range others {
		if next[i] = r.sent[m.ID]; !next[i].up.Equal(m.Since) {
			next[i] = copied{up: m.Since}
		}
		sending.Go(func() {
			events, last := r.after(next[i].number)
			batches := slices.Collect(slices.Chunk(events, batchSize))
			if alert {
				batches = append(batches, nil)
			}
			for _, batch := range batches {
				ctx, cancel := context.WithTimeout(ctx, 2*cluster.PeerTimeout)
				_, err := api.Ask(ctx, r.cluster.Client(m), api.OpCopyEvents, api.EventBatch{Events: batch})
				if cancel(); api.IsUnknownRoute(err) { // it gets them after its upgrade
					return
				} else if err != nil {
					failed.Store(true)
					return
				}
			}
			next[i].number = last
		})
	}
	sending.Wait()
	clear(r.sent)
	for i, m := range others {
		r.sent[m.ID] = next[i]
	}
	return !failed.Load()
}

// Routes are the operations that this package answers for operators.
func (r *Recorder) Routes() []api.Route { return []api.Route{api.OpEvents.By(r.Gather)} }

// PeerRoutes are those for other servers.
func (r *Recorder) PeerRoutes() []api.Route {
	return []api.Route{api.OpLocalEvents.By(r.list), api.OpCopyEvents.By(r.keepCopies)}
}

func (r *Recorder) keepCopies(_ context.Context, _ api.Request, in api.EventBatch) (api.None, error) {
	if len(in.Events) == 0 {
		signal(r.news)
	}
	for _, e := range in.Events {
		if r.Add(e) {
			signal(r.wake)
			r.announce(e)
		}
	}
	return api.None{}, nil
}

func (r *Recorder) list(_ context.Context, _ api.Request, q api.EventQuery) ([]api.Event, error) {
	return r.List(q), nil
}

// Gather returns the events that this server and the keepers know.
func (r *Recorder) Gather(ctx context.Context, _ api.Request, q api.EventQuery) ([]api.Event, error) {
	ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
	defer cancel()
	others, _ := r.cluster.Keepers(keepers)
	var all []api.Event
	for _, a := range cluster.Ask(ctx, r.cluster, others, func(context.Context) ([]api.Event, error) { return r.List(q), nil },
		func(ctx context.Context, peer *api.Client) ([]api.Event, error) {
			return api.Ask(ctx, peer, api.OpLocalEvents, q)
		}) {
		all = append(all, a.Value...) // the others have what one that does not answer has
	}
	for _, e := range all { // what somebody has seen stays, also if its server fails before it has sent the copies
		if r.Add(e) {
			signal(r.wake)
		}
	}
	return cutFor(q, all), nil
}
