package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// AuditEntry is one requested change, whatever its outcome. Values of variables are never in it.
type AuditEntry struct {
	Time    time.Time         `json:"time"`
	Node    string            `json:"node"` // the node that was asked
	Caller  Caller            `json:"caller"`
	Route   string            `json:"route"` // method and path, such as "POST /v1/apps/{app}/scale"
	What    string            `json:"what"`  // the same in a word, such as "scale"
	App     string            `json:"app,omitempty"`
	Args    map[string]string `json:"args,omitempty"`
	Outcome string            `json:"outcome"`            // OutcomeOK, or the code of the error
	Message string            `json:"message,omitempty"`  // the error
	Index   uint64            `json:"index,omitempty"`    // configuration index of the change
	Release uint64            `json:"release,omitempty"`  // the resulting release
	LeftOut uint64            `json:"left_out,omitempty"` // earlier refusals of the same kind without their own entry
}

// IsRefusal reports whether an entry is of a caller that may change nothing, or of a verb that never asked for its change.
// Such entries must not displace those of changes.
func (e AuditEntry) IsRefusal() bool {
	return e.Outcome == CodeForbidden || e.Route == OpReportRefusal.pattern
}

// OutcomeOK is the outcome of a change that was made.
const OutcomeOK = "ok"

// MaxAuditEntries is how many entries a query may ask for.
const MaxAuditEntries = 10_000

// AuditQuery says which entries are wanted.
type AuditQuery struct {
	Lines int       // the newest so many
	Since time.Time // zero = from the beginning
	// Copies adds those that a peer keeps for other servers.
	Copies bool
}

// Audit is the result of an AuditQuery.
type Audit struct {
	Entries []AuditEntry `json:"entries"` // oldest first
	Missing []Missing    `json:"missing"` // nodes whose entries are not among them
}

// Missing is a node that has not answered.
type Missing struct {
	Node string `json:"node"`
	Why  string `json:"why"`
}

// maxArgs bounds one entry (count).
const maxArgs = 16

type recordKey struct{}

// draft is an entry in the making. A nil one takes everything and keeps nothing: what is only a question has none.
type draft struct {
	mu    sync.Mutex
	entry AuditEntry
	plain string // the message, where the error might repeat what was sent
	step  bool   // it only prepares a change, and is recorded if it fails
}

// Note adds what a change was about to its entry in the audit log. It must never be given the value of a variable, nor anything else that
// is secret.
func Note(ctx context.Context, key, value string) {
	r, _ := ctx.Value(recordKey{}).(*draft)
	r.note(key, value)
}

func (r *draft) note(key, value string) {
	if r == nil || value == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.entry.Args == nil {
		r.entry.Args = make(map[string]string)
	}
	if _, again := r.entry.Args[key]; again || len(r.entry.Args) < maxArgs {
		r.entry.Args[clip(key)] = clip(value)
	}
}

// about says which app a change is of.
func (r *draft) about(app string) {
	if r != nil {
		r.entry.App = clip(app)
	}
}

// misread replaces the error's own text.
func (r *draft) misread(message string) {
	if r != nil {
		r.plain = message
	}
}

// recorded are the parts of a path that say what a change is about, beside the app.
func recorded() []string { return []string{"node", "operator", "id", "host", "project"} }

// begin returns the entry of a request that changes something; nil for all others.
func (s *Server) begin(route Route, r *http.Request) *draft {
	if s.access.Record == nil || route.action == "" {
		return nil
	}
	rec := &draft{entry: AuditEntry{Time: time.Now().UTC(), Caller: CallerOf(r.Context()).Named(), Route: route.pattern,
		What: route.action}}
	before, part, isOpen := strings.Cut(route.action, "{")
	if isOpen {
		rec.entry.What = before + clip(r.PathValue(strings.TrimSuffix(part, "}")))
	}
	rec.about(cmp.Or(r.PathValue("app"), r.PathValue("project")))
	if word, ok := strings.CutPrefix(route.action, ifRefused); ok {
		rec.entry.What, rec.step = word, true
		rec.about(r.Header.Get(appsHeader))
	}
	for _, key := range recorded() {
		rec.note(key, r.PathValue(key))
	}
	return rec
}

// finish records what came of a change. It returns before the answer is sent, so that nobody hears of a change that is not in the log.
func (s *Server) finish(rec *draft, value any, err error) {
	if rec == nil || rec.step && err == nil {
		return
	}
	rec.mu.Lock()
	e := rec.entry
	e.Args = maps.Clone(e.Args)
	rec.mu.Unlock()
	e.Outcome = OutcomeOK
	if change, ok := value.(Change); ok && err == nil {
		e.Index, e.Release = change.Index, change.Release
	}
	if d, ok := value.(Deployment); ok && err == nil && len(d.Apps) > 0 {
		e.Index, e.Release = d.ID, d.Apps[0].Release
	}
	if err != nil {
		failure := toError(err)
		e.Outcome, e.Message = failure.Code, clip(failure.Error())
		if rec.plain != "" {
			e.Message = rec.plain
		}
	}
	if e.IsRefusal() || rec.step {
		s.refusals.take(e, s.access.Record)
		return
	}
	s.access.Record(e)
}

// recordFailure adds a second entry if an accepted session fails. The first is written at once, because a session may outlast the node.
func (s *Server) recordFailure(rec *draft, run Session[any]) Session[any] {
	if rec == nil || rec.entry.Route != OpDatabase.pattern {
		return run
	}
	return func(ctx context.Context, stdio Stdio) (any, error) {
		out, err := run(ctx, stdio)
		if err != nil {
			rec.mu.Lock()
			rec.entry.Time = time.Now().UTC()
			rec.mu.Unlock()
			rec.misread("it has failed") // the error may quote a dump, or the bucket
			s.finish(rec, nil, err)
		}
		return out, err
	}
}

// Bounds of the records of refused callers. The first refusal of each kind is recorded at once, and further ones within the pause as one entry with
// their number.
const (
	refusalPause = time.Second
	refusalKinds = 40   // kinds of one caller within the pause (count); what goes beyond is one kind
	refusalsMost = 8192 // kinds of all callers (count)
)

// refusals joins equal refusals, so that no caller fills the audit log. The zero value is ready for use.
type refusals struct {
	mu     sync.Mutex
	recent map[string]*repeated
	kinds  map[string]int // of each caller
	over   bool
}

// repeated is a refusal that was recorded a moment ago.
type repeated struct {
	caller string
	last   AuditEntry // the newest refusal since then; zero = there are none
	since  uint64     // the number of these refusals
	timer  *time.Timer
}

// take records a refusal, now or together with the next ones.
func (r *refusals) take(e AuditEntry, record func(AuditEntry)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	caller := fmt.Sprintf("%s %s %s %d", e.Caller.Certificate, e.Caller.Serial, e.Caller.Via, e.Caller.UID)
	kind := caller + "\x00" + e.What + "\x00" + e.App + "\x00" + e.Outcome
	for _, key := range slices.Sorted(maps.Keys(e.Args)) {
		kind += "\x00" + key + "=" + e.Args[key]
	}
	if r.recent[kind] == nil && (r.kinds[caller] >= refusalKinds || len(r.recent) >= refusalsMost) {
		kind = caller
	}
	if old := r.recent[kind]; old != nil {
		if e.IsRefusal() { // else it is one more of the parallel requests of a failed upload
			old.last, old.since = e, old.since+1
		}
		return
	}
	record(e)
	if r.over {
		return
	}
	if r.recent == nil {
		r.recent, r.kinds = make(map[string]*repeated), make(map[string]int)
	}
	r.kinds[caller]++
	r.recent[kind] = &repeated{caller: caller, timer: time.AfterFunc(refusalPause, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.settle(kind, record)
	})}
}

// settle records what has followed a refusal. The lock is held.
func (r *refusals) settle(kind string, record func(AuditEntry)) {
	old := r.recent[kind]
	if old == nil {
		return
	}
	delete(r.recent, kind)
	if r.kinds[old.caller]--; r.kinds[old.caller] == 0 {
		delete(r.kinds, old.caller)
	}
	if old.since > 0 {
		old.last.LeftOut = old.since - 1
		record(old.last)
	}
}

// end records what is left.
func (r *refusals) end(record func(AuditEntry)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.over = true
	for _, kind := range slices.SortedFunc(maps.Keys(r.recent), strings.Compare) {
		r.recent[kind].timer.Stop()
		r.settle(kind, record)
	}
}

// errBroke stands for an answer that did not come to its end.
var errBroke = errors.New("the node broke off in the middle of it")

func (AuditQuery) from(r Request) (q AuditQuery, err error) {
	v := r.http.URL.Query()
	if q.Lines, err = strconv.Atoi(v.Get("lines")); err != nil || q.Lines < 1 || q.Lines > MaxAuditEntries {
		return q, Errorf(CodeInvalid, "", "the number of entries must be from 1 to %d", MaxAuditEntries)
	}
	q.Copies = v.Has("copies")
	if text := v.Get("since"); text != "" {
		if q.Since, err = time.Parse(time.RFC3339Nano, text); err != nil {
			return q, Errorf(CodeInvalid, sameVersion, "the start time is not valid")
		}
	}
	return q, nil
}

func (q AuditQuery) values() url.Values {
	v := url.Values{"lines": {strconv.Itoa(q.Lines)}}
	if q.Copies {
		v.Set("copies", "true")
	}
	if !q.Since.IsZero() {
		v.Set("since", q.Since.UTC().Format(time.RFC3339Nano))
	}
	return v
}
