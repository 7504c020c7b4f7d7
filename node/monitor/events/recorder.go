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

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// FileName is the name of the event log in the data folder.
const FileName = "events.log"

const (
	// batchSize keeps a request below the body size limit even if every character is escaped.
	batchSize  = 200
	batchDelay = 200 * time.Millisecond
)

// Recorder records this server's events and copies them to the replicas.
type Recorder struct {
	*Log
	cluster      *cluster.View
	log          hclog.Logger
	copier       *cluster.Copier
	alerts       chan struct{}
	alertPending atomic.Bool // notify the replicas even if there is no new event
}

// NewRecorder returns a Recorder with the events loaded from path.
func NewRecorder(path string, view *cluster.View, log hclog.Logger) *Recorder {
	return &Recorder{Log: OpenLog(path), cluster: view, log: log, copier: cluster.NewCopier(view), alerts: make(chan struct{}, 1)}
}

func trySignal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Record adds an event without blocking. An event seen by several servers needs the same ID on each; otherwise ID may be empty.
func (r *Recorder) Record(e api.Event) {
	if e = r.stampEvent(e); e.Text != "" && r.Add(e) {
		r.copier.Wake()
		r.alertIfNotable(e)
	}
}

// ClearPending records that the message about a finding's event needs no further attempt.
func (r *Recorder) ClearPending(e api.Event) {
	r.mu.Lock()
	wasPending := r.clearPending(e)
	r.mu.Unlock()
	if wasPending {
		r.copier.Wake()
	}
}

func (r *Recorder) stampEvent(e api.Event) api.Event {
	e.ID, e.Node, e.Time = cmp.Or(e.ID, rand.Text()[:16]), r.cluster.Node, cmp.Or(e.Time, time.Now().UTC())
	return e
}

func (r *Recorder) alertIfNotable(e api.Event) {
	if e.Finding == "" && (e.Severity != "" || e.Kind == "server") {
		trySignal(r.alerts)
	}
}

// Alert notifies this server and the replicas that the status warnings may have changed. It does not block.
func (r *Recorder) Alert() {
	r.alertPending.Store(true)
	r.copier.Wake()
	trySignal(r.alerts)
}

// Alerts is signaled after a problem event or a call to Alert. On a replica, this covers all servers.
func (r *Recorder) Alerts() <-chan struct{} { return r.alerts }

// MembersChanged triggers copying the events to any new replicas. It does not block.
func (r *Recorder) MembersChanged() { r.copier.Wake() }

// Run saves and replicates events, and records configuration changes, until ctx is done.
func (r *Recorder) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.recordConfigChanges(ctx) })
	var saveErr error
	r.copier.Run(ctx, func(ctx context.Context) bool {
		isSent := r.replicateEvents(ctx) // before saving, because the local disk may be the problem
		err := r.saveToFile()
		if err != nil && saveErr == nil {
			r.log.Warn("cannot write events", "err", err)
		}
		saveErr = err
		select {
		case <-ctx.Done():
		case <-time.After(batchDelay):
		}
		return isSent && err == nil
	})
}

// Close saves the events recorded since Run returned.
func (r *Recorder) Close() error { return r.saveToFile() }

func (r *Recorder) recordConfigChanges(ctx context.Context) {
	r.cluster.AwaitCurrent(ctx) // skip changes made while this server was down
	var before *spec.Cluster
	for after := range r.cluster.Store.Watch(ctx) {
		if _, isReplica := r.cluster.PickLogReplicas(); isReplica && before != nil && before.ID != "" {
			for _, e := range DescribeChange(before, after) {
				r.Record(e)
			}
		}
		before = after
	}
}

// replicateEvents sends each replica its unsent events and reports whether all succeeded. An empty batch stands for an Alert.
func (r *Recorder) replicateEvents(ctx context.Context) (ok bool) {
	replicas, _ := r.cluster.PickLogReplicas()
	alert := r.alertPending.Swap(false)
	return r.copier.CopyWith(ctx, replicas, func(ctx context.Context, peer *api.Client, seq uint64) (uint64, error) {
		events, last := r.listAfter(seq)
		batches := slices.Collect(slices.Chunk(events, batchSize))
		if alert {
			batches = append(batches, nil)
		}
		for _, batch := range batches {
			ctx, cancel := context.WithTimeout(ctx, 2*r.cluster.PeerTimeout())
			_, err := api.Ask(ctx, peer, api.OpCopyEvents, api.EventBatch{Events: batch})
			cancel()
			if err != nil {
				return seq, err
			}
		}
		return last, nil
	})
}

// Routes returns the API routes for operators.
func (r *Recorder) Routes() []api.Route { return []api.Route{api.OpEvents.Handle(r.Gather)} }

// PeerRoutes returns the API routes for peers.
func (r *Recorder) PeerRoutes() []api.Route {
	return []api.Route{api.OpLocalEvents.Handle(r.handleList), api.OpCopyEvents.Handle(r.handleBatch)}
}

func (r *Recorder) handleBatch(_ context.Context, _ api.Request, in api.EventBatch) (api.None, error) {
	if len(in.Events) == 0 {
		trySignal(r.alerts)
	}
	for _, e := range in.Events {
		if r.Add(e) {
			r.copier.Wake()
			r.alertIfNotable(e)
		}
	}
	return api.None{}, nil
}

func (r *Recorder) handleList(_ context.Context, _ api.Request, q api.EventQuery) ([]api.Event, error) {
	return r.List(q), nil
}

// Gather returns the matching events from this server and the replicas.
func (r *Recorder) Gather(ctx context.Context, _ api.Request, q api.EventQuery) ([]api.Event, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cluster.PeerTimeout())
	defer cancel()
	replicas, _ := r.cluster.PickLogReplicas()
	var all []api.Event
	for _, a := range cluster.FanOut(ctx, r.cluster, replicas, func(context.Context) ([]api.Event, error) { return r.List(q), nil },
		func(ctx context.Context, peer *api.Client) ([]api.Event, error) {
			return api.Ask(ctx, peer, api.OpLocalEvents, q)
		}) {
		all = append(all, a.Value...) // the other replicas cover for one that does not respond
	}
	for _, e := range all { // keep events once shown, in case their server fails before replicating them
		if r.Add(e) {
			r.copier.Wake()
		}
	}
	return applyLimit(q, all), nil
}
