package web

import (
	"cmp"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/stats"
	"meshnode/balancer/web/http1"
)

// Error messages that share a status code with other errors. Peers report only status and message, so the message identifies the cause.
const (
	textBusy          = "all workers are busy"
	textConfined      = "requests like this one are limited at the moment"
	textNoneFree      = "no worker is free here"
	textNoWorker      = "no worker is there for this site"
	textConnLimit     = "too many connections to this site"
	textPasswordQueue = "too many passwords are being checked"
	textUnknownPath   = "nothing is served at this path"
	textAddressDenied = "this site does not serve your address"
)

// Cause describes why meshnode responded instead of the app. The Word values are a stable, user-facing interface.
type Cause struct {
	Word   string // identifier in logs and metrics
	Status int
	Text   string // empty matches any message
}

// Causes returns all causes in matching order: for each status, the entry without Text comes last.
func Causes() []Cause {
	return []Cause{
		{"bad_request", 400, ""},
		{"password", 401, ""},
		{"address_denied", 403, textAddressDenied},
		{"client_certificate", 403, ""},
		{"unknown_path", 404, textUnknownPath},
		{"unknown_host", 404, ""},
		{"method", 405, ""},
		{"client_timeout", 408, ""},
		{"body_too_large", 413, ""},
		{"url_too_long", 414, ""},
		{"expectation", 417, ""},
		{"wrong_connection", 421, ""},
		{"rate_limit", 429, ""},
		{"headers_too_large", 431, ""},
		{"client_gone", statusClientGone, ""},
		{causeBadResponse, 502, ""},
		{"workers_busy", 503, textBusy},
		{"workers_busy", 503, textNoneFree},
		{stats.CauseConfined, 503, textConfined},
		{"connection_limit", 503, textConnLimit},
		{"password_queue", 503, textPasswordQueue},
		{causeNoWorker, 503, ""},
		{"worker_timeout", 504, ""},
		{"http_version", 505, ""},
		{causeFile, 0, ""},
		{causeOther, 0, ""},
	}
}

const (
	causeBadResponse = "bad_response"
	causeNoWorker    = "no_worker"
	causeFile        = "static_file"
	causeOther       = "other"
)

func causeOf(status int, text string) string {
	for _, c := range Causes() {
		if c.Status == status && (c.Text == "" || c.Text == text) {
			return c.Word
		}
	}
	return causeOther
}

// countRefusal counts a response generated without a worker and, for an error, returns its cause. site may be nil.
func (c *client) countRefusal(site *Site, refusal *http1.StatusError) (cause string) {
	counter := c.shard.engine.opts.Unrouted
	if site != nil {
		counter = site.derived.counter
	}
	if refusal.Status >= 400 {
		cause = causeOf(refusal.Status, refusal.Reason)
	}
	if counter != nil && c.conn.Peer == "" {
		if counter.CountRefused(refusal.Status); cause != "" {
			counter.CountCause(cause)
		}
	}
	return cause
}

// countExchange adds a request to the statistics, at most once. Status and timing are counted on the node that the client is connected to.
// A streamed response is timed up to its headers, unless the client was slow to read it.
func (x *exchange) countExchange() {
	rec, counter := &x.rec, x.site.derived.counter
	if rec.cause == "" &&
		rec.status >= 400 &&
		(x.site.derived.isStatic || (x.up != nil && x.up.target.Kind == kindFiles)) {
		rec.cause = causeFile
	}
	if counter == nil || rec.counted {
		return
	}
	rec.counted = true
	x.countRoute(&counter.Routes)
	if x.up != nil && x.up.target.Kind == balancer.KindWorker {
		counter.CountServed()
	}
	if x.client.conn.Peer != "" {
		return
	}
	now := x.client.shard.now()
	respondedAt := cmp.Or(rec.respondedAt, now)
	sentAt := min(cmp.Or(rec.sentAt, respondedAt), respondedAt)
	var upload, download time.Duration
	if x.req.sent > 0 && !rec.workerStalled && !x.req.isGRPC {
		upload = min(max(x.req.lastRead-sentAt, 0), respondedAt-sentAt)
	}
	if rec.clientStalled {
		download = now - respondedAt
	}
	status := rec.status
	if rec.cause == causeBadResponse { // even if a success status was already sent
		status = 502
	}
	// Instant refusals and waits for a missing worker are not app latency. A request counted as overdue looks hung until it is timed.
	if (rec.sentAt == 0 && rec.cause != "" && now-rec.start < time.Millisecond) ||
		(rec.cause == causeNoWorker && !rec.overdue) {
		counter.CountRefused(status)
	} else {
		counter.Count(status, max(sentAt-rec.start, 0), respondedAt-sentAt-upload, upload+download)
		x.countOverdue(respondedAt + download)
	}
	if rec.cause != "" {
		counter.CountCause(rec.cause)
	}
}

// abortResponse resets the client connection so that a broken response does not look complete. Only short-lived responses count as
// failures, because deploys also interrupt long-lived streams.
func (x *exchange) abortResponse() {
	if x.client.shard.now()-x.rec.start < stats.OverdueTime {
		x.rec.cause = causeBadResponse
	}
	x.client.sock.Close(true)
}

// countOverdue counts a request that has taken longer than stats.OverdueTime, at most once, so that hung requests are visible.
func (x *exchange) countOverdue(now time.Duration) {
	if rec := &x.rec; now-rec.start > stats.OverdueTime &&
		!rec.overdue &&
		x.site.derived.counter != nil &&
		x.client.conn.Peer == "" {
		rec.overdue = true
		x.site.derived.counter.CountOverdue()
	}
}

// silenceTime is how long a request on a reused connection may have no response before its worker is looked at.
const silenceTime = 300 * time.Millisecond

func (x *exchange) reportSilence(now time.Duration) {
	if x.up == nil ||
		x.up.uses == 0 ||
		x.up.dialed.OnSilence == nil ||
		x.rec.silent ||
		now-x.rec.sentAt < silenceTime {
		return
	}
	x.rec.silent = true
	x.up.dialed.OnSilence()
}
