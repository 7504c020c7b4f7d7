package notify

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/monitor/events"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/portable/secrets"
	"meshnode/store"
	"meshnode/store/spec"
)

const (
	// startupDelay lets a node find its peers and get their events before it reports them as missing.
	startupDelay                          = 15 * time.Second
	pendingPollInterval, idlePollInterval = 5 * time.Second, 30 * time.Second
	minPollInterval                       = 2 * time.Second
)

// Options configures a Watcher.
type Options struct {
	Cluster       *cluster.View
	Events        *events.Recorder
	ClusterStatus func(context.Context) api.Status
	// OpenSecret decrypts a cluster secret.
	OpenSecret func(name, sealed string) (string, error)
	// AppSecrets returns an app's secret variables as NAME=value.
	AppSecrets func(spec.App) ([]string, error)
}

// Watcher polls the findings (the warnings in the cluster status) and reports changes to the event log and the webhook. It is active only
// on the first server by name, rather than on the Raft leader, because the loss of quorum must be reported too.
type Watcher struct {
	opts    Options
	webhook *webhook
	target  spec.Secret     // encrypted webhook URL at the last poll
	oneOffs map[string]bool // IDs of the events for sendOneOffs at the last poll

	mu       sync.Mutex // guards all below
	wasFirst bool       // this server was the active watcher at the last poll
	findings tracker
	queued   map[string]bool // IDs of the pending events whose messages this process has
}

// New returns a Watcher. Call Run to start it.
func New(opts Options) *Watcher {
	w := &Watcher{opts: opts, findings: make(tracker), queued: make(map[string]bool)}
	w.webhook = newWebhook(func() (string, error) {
		if s := opts.Cluster.State().Secrets[spec.NotifySecret]; s.Text != "" {
			return opts.OpenSecret(spec.NotifySecret, s.Text)
		}
		return "", nil
	})
	w.webhook.format = func() string { return opts.Cluster.State().Setting(spec.SettingNotifyFormat) }
	w.webhook.isResolved = func(ctx context.Context, key string) bool { // another server may have resolved the finding
		all, _ := opts.Events.Gather(ctx, api.Request{}, api.EventQuery{Lines: api.MaxEvents}) // never fails
		return findLastEvents(all)[key].Kind == api.EventResolved
	}
	return w
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { w.webhook.run(ctx) })
	w.target = w.opts.Cluster.State().Secrets[spec.NotifySecret]
	w.sendOneOffs("")
	for pause, interval := startupDelay, time.Duration(0); sleepContext(ctx, pause); {
		select {
		case <-ctx.Done():
			return
		case <-w.opts.Events.Alerts():
		case <-time.After(interval - pause):
		}
		start := time.Now()
		if interval = idlePollInterval; w.pollFindings(ctx) {
			interval = pendingPollInterval
		}
		pause = max(minPollInterval, 5*time.Since(start)) // back off, since polling a large cluster is slow
	}
}

// isFirst reports whether no running peer sorts before this server.
func (w *Watcher) isFirst() bool {
	v := w.opts.Cluster
	self := mesh.Member{Name: v.Node, ID: v.ID}
	return !slices.ContainsFunc(v.LivePeers(), func(m mesh.Member) bool {
		return cluster.CompareDutyOrder(m, self) <= 0
	})
}

func (w *Watcher) pollFindings(ctx context.Context) (pending bool) {
	target := w.opts.Cluster.State().Secrets[spec.NotifySecret]
	newTarget := target.Time != w.target.Time
	var status api.Status
	first, all := w.isFirst(), api.EventQuery{Lines: api.MaxEvents}
	if newTarget || !first { // an inactive watcher sends no message that could clear the failure
		w.webhook.lastError.Store(nil)
	}
	if w.target = target; first {
		status = w.opts.ClusterStatus(ctx)
	}
	for i, f := range status.Warnings { // a finding may quote an app's output
		values, _ := w.opts.AppSecrets(w.opts.Cluster.State().Apps.Get(f.App)) // an undecryptable secret never reached a worker
		status.Warnings[i].What = secrets.Hide(f.What, values)
	}
	w.sendOneOffs(status.Cluster)
	w.mu.Lock()
	needsSync := first &&
		(!w.wasFirst || w.findings.hasPendingChange() || w.findings.hasUnreported(status))
	needsSync = needsSync || len(w.listAbandoned(w.opts.Events.List(all), first)) > 0
	w.wasFirst = first
	w.mu.Unlock()
	if needsSync { // another server may have reported while this one was down or not receiving events
		_, _ = w.opts.Events.Gather(ctx, api.Request{}, all) // stores the events locally and never fails
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	isStopping := ctx.Err() != nil || w.opts.Cluster.Draining.Load()
	recorded := w.opts.Events.List(all)
	if !isStopping {
		w.sendAbandoned(recorded, status, first)
	}
	if status.Cluster == "" || isStopping {
		clear(w.findings)
		return false
	}
	last := w.findings.restoreFromEvents(recorded)
	clampStartTimes(status.Warnings, last, time.Now())
	for _, f := range w.findings {
		if newTarget &&
			f.reported &&
			f.goneSince.IsZero() &&
			f.Code != findings.NotifyFailing.Code { // resend open ones to a new URL
			w.webhook.enqueue(f.describeStart(status.Cluster))
		}
	}
	for _, c := range w.findings.applyStatus(status, w.isVoter, time.Now()) {
		w.recordAndSend(c, last[c.Finding.Key()].Time)
	}
	return w.findings.hasPendingChange()
}

// sendOneOffs reports the refused deploys and the failovers since the last poll. An empty clusterID only marks them as seen.
func (w *Watcher) sendOneOffs(clusterID string) {
	seen := make(map[string]bool)
	kinds := map[string]findings.Kind{api.EventRefused: findings.DeployRefused, api.EventFailover: findings.DatabaseFailover}
	for _, e := range w.opts.Events.List(api.EventQuery{Lines: api.MaxEvents, Since: time.Now().Add(-4 * idlePollInterval)}) {
		kind, isOneOff := kinds[e.Code]
		if !isOneOff {
			continue
		}
		seen[e.ID] = true
		if !w.oneOffs[e.ID] && clusterID != "" {
			w.webhook.enqueue(newOneOffChange(kind.New(findings.App(e.App), e.Text), clusterID))
		}
	}
	w.oneOffs = seen
}

func newOneOffChange(w api.Warning, clusterID string) Change {
	w.Template, w.Since = "", time.Now().UTC().Truncate(time.Second)
	return Change{Event: eventHappened, Text: w.What, Cluster: clusterID, Finding: w}
}

// SendTest sends one message at once, and returns the receiver's response.
func (w *Watcher) SendTest(ctx context.Context, _ api.Request, _ api.None) (api.WebhookResponse, error) {
	target, err := w.webhook.target()
	if err != nil || target == "" {
		return api.WebhookResponse{}, cmp.Or[error](err, api.Errorf(api.CodeNotFound, "", "no webhook is set"))
	}
	resp, _, err := w.webhook.postOnce(ctx, target, newOneOffChange(findings.NotifyTest.New(findings.About{}), w.opts.Cluster.State().ID))
	if err != nil {
		resp.Error = err.Error()
	}
	return resp, nil
}

// isVoter relies on Raft server IDs having the form NAME-SUFFIX.
func (w *Watcher) isVoter(node string) bool {
	return slices.ContainsFunc(w.opts.Cluster.Store.Servers(),
		func(s store.Server) bool { return s.ID[:max(strings.LastIndex(s.ID, "-"), 0)] == node })
}

// FirstSeen returns the start time of each finding, by key.
func (w *Watcher) FirstSeen() map[string]time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := make(map[string]time.Time, len(w.findings))
	for key, f := range w.findings {
		out[key] = f.Since
	}
	return out
}

// Warnings returns a warning if the last webhook delivery failed.
func (w *Watcher) Warnings() []api.Warning {
	failure := w.webhook.lastError.Load()
	if failure == nil || w.opts.Cluster.State().Secrets[spec.NotifySecret].Text == "" {
		return nil
	}
	return []api.Warning{findings.NotifyFailing.New(findings.Subject(w.opts.Cluster.Node), *failure)}
}

// Lost returns the number of messages dropped because delivery failed or the queue was full.
func (w *Watcher) Lost() uint64 { return w.webhook.lost.Load() }
