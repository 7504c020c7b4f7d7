package notify

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/api/findings"
	"meshnode/node/cluster"
	"meshnode/node/monitor/events"
	"meshnode/node/secrets"
	"meshnode/store"
	"meshnode/store/spec"
)

const (
	// startTime lets a node find the others, and get their events, before it says that they are missing.
	startTime = 15 * time.Second
	// The findings are looked at so often while one is about to be told, and so often while nothing happens.
	busyEvery, calmEvery = 5 * time.Second, 30 * time.Second
	// minPause is the time between two looks, however much happens.
	minPause = 2 * time.Second
)

// Options are what New needs.
type Options struct {
	Cluster *cluster.View
	Events  *events.Recorder
	// Look returns what status shows.
	Look func(context.Context) api.Status
	// OpenSecret opens one of the cluster's secrets.
	OpenSecret func(name, sealed string) (string, error)
	// AppSecrets returns an app's secret variables as NAME=value.
	AppSecrets func(spec.App) ([]string, error)
}

// Watcher follows the findings while its server is the first by name. A leader would not do: the loss of the majority must be told too.
type Watcher struct {
	o        Options
	webhook  *webhook
	target   spec.Secret     // at the last look
	refusals map[string]bool // the IDs of such events at the last look

	mu       sync.Mutex // guards all below
	wasFirst bool
	findings tracker
}

// New returns a watcher that does nothing yet.
func New(o Options) *Watcher {
	w := &Watcher{o: o, findings: make(tracker)}
	w.webhook = newWebhook(func() (string, error) {
		if s := o.Cluster.State().Secrets[spec.NotifySecret]; s.Text != "" {
			return o.OpenSecret(spec.NotifySecret, s.Text)
		}
		return "", nil
	})
	w.webhook.format = func() string { return o.Cluster.State().Setting(spec.SettingNotifyFormat) }
	w.webhook.isOver = func(ctx context.Context, key string) bool { // another server may have told the end
		all, _ := o.Events.Gather(ctx, api.Request{}, api.EventQuery{Lines: api.MaxEvents}) // it has no error
		return findLastEvents(all)[key].Kind == api.EventResolved
	}
	return w
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() { w.webhook.run(ctx) })
	w.target = w.o.Cluster.State().Secrets[spec.NotifySecret]
	w.sendRefusals("")
	for pause, most := startTime, time.Duration(0); sleep(ctx, pause); {
		select {
		case <-ctx.Done():
			return
		case <-w.o.Events.News():
		case <-time.After(most - pause):
		}
		begun := time.Now()
		if most = calmEvery; w.look(ctx) {
			most = busyEvery
		}
		pause = max(minPause, 5*time.Since(begun)) // a look at a large cluster takes long
	}
}

// isFirst reports whether no server that is up has a watcher and comes earlier. One of another version is asked whether it has.
func (w *Watcher) isFirst(ctx context.Context) bool {
	v := w.o.Cluster
	self := mesh.Member{Name: v.Node, ID: v.ID}
	earlier := slices.DeleteFunc(v.Others(), func(m mesh.Member) bool { return cluster.CompareKeepers(m, self) > 0 })
	if slices.ContainsFunc(earlier, func(m mesh.Member) bool { return m.Version == v.Version }) {
		return false
	}
	return !slices.ContainsFunc(slices.CompactFunc(earlier, func(a, b mesh.Member) bool { return a.Version == b.Version }),
		func(m mesh.Member) bool {
			ctx, cancel := context.WithTimeout(ctx, cluster.PeerTimeout)
			defer cancel()
			_, err := api.Ask(ctx, v.Client(m), api.OpLocalEvents, api.EventQuery{})
			return !api.IsUnknownRoute(err)
		})
}

func (w *Watcher) look(ctx context.Context) (busy bool) {
	target := w.o.Cluster.State().Secrets[spec.NotifySecret]
	newTarget := target.Time != w.target.Time
	var status api.Status
	first, all := w.isFirst(ctx), api.EventQuery{Lines: api.MaxEvents}
	if newTarget || !first { // a server that was cut off sends no further message that could end the warning
		w.webhook.failure.Store(nil)
	}
	if w.target = target; first {
		status = w.o.Look(ctx)
	}
	for i, f := range status.Warnings { // a server of an older release does not hide its apps' secrets
		values, _ := w.o.AppSecrets(w.o.Cluster.State().Apps.Named(f.App)) // one that cannot be opened has reached no worker
		status.Warnings[i].What = secrets.Hide(f.What, values)
	}
	w.sendRefusals(status.Cluster)
	w.mu.Lock()
	unsure := first && (!w.wasFirst || w.findings.isBusy() || w.findings.hasUntold(status))
	w.wasFirst = first
	w.mu.Unlock()
	if unsure { // another server may have told it while this one was away, or no keeper
		_, _ = w.o.Events.Gather(ctx, api.Request{}, all) // it keeps what it finds, and has no error
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if status.Cluster == "" || ctx.Err() != nil || w.o.Cluster.Draining.Load() {
		clear(w.findings)
		return false
	}
	last := w.findings.resume(w.o.Events.List(all))
	beginAfterLastEnd(status.Warnings, last, time.Now())
	for _, f := range w.findings {
		if newTarget && f.told && f.gone.IsZero() && f.Code != findings.NotifyFailing.Code { // an end needs a beginning
			w.webhook.enqueue(f.describeStart(status.Cluster))
		}
	}
	for _, c := range w.findings.update(status, w.isVoter, time.Now()) {
		e := api.Event{Kind: api.EventResolved, App: c.Finding.App, Text: c.Text, Finding: c.Finding.Key()}
		if before := last[e.Finding].Time; time.Now().Before(before) { // another server's clock is ahead, and the order counts
			e.Time = before.Add(time.Millisecond)
		}
		if c.Event == started {
			e.Kind, e.Severity, e.Nodes = api.EventFinding, c.Finding.Severity, c.Finding.Nodes
		}
		w.o.Events.Record(e)
		if c.Finding.Code != findings.NotifyFailing.Code {
			w.webhook.enqueue(c)
		}
	}
	return w.findings.isBusy()
}

// sendRefusals sends the refused deploys that are new since the last look. Without a cluster, it only notes them.
func (w *Watcher) sendRefusals(cluster string) {
	seen := make(map[string]bool)
	for _, e := range w.o.Events.List(api.EventQuery{Lines: api.MaxEvents, Since: time.Now().Add(-4 * calmEvery)}) {
		if e.Code != api.EventRefused {
			continue
		}
		if seen[e.ID] = true; !w.refusals[e.ID] && cluster != "" {
			w.webhook.enqueue(describeOnce(findings.DeployRefused.New(findings.App(e.App), e.Text), cluster))
		}
	}
	w.refusals = seen
}

func describeOnce(w api.Warning, cluster string) Change {
	w.Template, w.Since = "", time.Now().UTC().Truncate(time.Second)
	return Change{Event: happened, Text: w.What, Cluster: cluster, Finding: w}
}

// SendTest sends one message at once, and returns the receiver's response.
func (w *Watcher) SendTest(ctx context.Context, _ api.Request, _ api.None) (api.WebhookResponse, error) {
	target, err := w.webhook.target()
	if err != nil || target == "" {
		return api.WebhookResponse{}, cmp.Or[error](err, api.Errorf(api.CodeNotFound, "", "no webhook is set"))
	}
	response, _, err := w.webhook.post(ctx, target, describeOnce(findings.NotifyTest.New(findings.About{}), w.o.Cluster.State().ID))
	if err != nil {
		response.Error = err.Error()
	}
	return response, nil
}

// isVoter goes by the identities of servers, which begin with their names.
func (w *Watcher) isVoter(node string) bool {
	return slices.ContainsFunc(w.o.Cluster.Store.Servers(),
		func(s store.Server) bool { return s.ID[:max(strings.LastIndex(s.ID, "-"), 0)] == node })
}

// FirstSeen returns since when each finding is there, by its key.
func (w *Watcher) FirstSeen() map[string]time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := make(map[string]time.Time, len(w.findings))
	for key, f := range w.findings {
		out[key] = f.Since
	}
	return out
}

// Warnings say that the last message has not arrived.
func (w *Watcher) Warnings() []api.Warning {
	failure := w.webhook.failure.Load()
	if failure == nil || w.o.Cluster.State().Secrets[spec.NotifySecret].Text == "" {
		return nil
	}
	return []api.Warning{findings.NotifyFailing.New(findings.Subject(w.o.Cluster.Node), *failure)}
}

// Lost is the number of messages that were given up, or found the queue full.
func (w *Watcher) Lost() uint64 { return w.webhook.lost.Load() }
