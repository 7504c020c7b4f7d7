package web

import (
	"cmp"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/proxy/web/http1"
	"meshnode/balancer/stats"
)

// Texts of refusals that share their status with others. A peer names only the status and the text, so the text decides the cause.
const (
	textBusy        = "all workers are busy"
	textNoneFree    = "no worker is free here"
	textNoWorker    = "no worker is there for this site"
	textConnections = "too many connections to this site"
	textPasswords   = "too many passwords are being checked"
	textUnknownPath = "nothing is served at this path"
	textAddress     = "this site does not serve your address"
)

// Cause is one word for why meshnode has responded in an app's place. The words are promised to users.
type Cause struct {
	Word   string
	Status int
	Text   string // empty = any other one of the status
}

// Causes lists them. For each status, the one without a text comes last.
func Causes() []Cause {
	return []Cause{
		{"bad_request", 400, ""},
		{"password", 401, ""},
		{"address_denied", 403, textAddress},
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
		{"client_gone", clientGone, ""},
		{causeBadResponse, 502, ""},
		{"workers_busy", 503, textBusy},
		{"workers_busy", 503, textNoneFree},
		{"connection_limit", 503, textConnections},
		{"password_queue", 503, textPasswords},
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

// countRefusal counts a response for which no worker was asked, and returns its cause if it is an error. site may be nil.
func (c *client) countRefusal(site *Site, why *http1.Refusal) (cause string) {
	counter := c.s.e.o.Unrouted
	if site != nil {
		counter = site.inner.counter
	}
	if why.Status >= 400 {
		cause = causeOf(why.Status, why.Why)
	}
	if counter != nil && c.arrival.Peer == "" {
		if counter.CountRefused(why.Status); cause != "" {
			counter.CountCause(cause)
		}
	}
	return cause
}

// countExchange counts the request of an exchange that has ended, once, on the server that has its client. A response that streams counts
// with the time until it began, unless the client has held it up.
func (x *exchange) countExchange() {
	k, counter := &x.record, x.site.inner.counter
	if k.cause == "" && k.status >= 400 && (x.site.inner.static || x.up != nil && x.up.t.Kind == kindFiles) {
		k.cause = causeFile
	}
	if counter == nil || k.counted {
		return
	}
	k.counted = true
	x.countRoute(&counter.Routes)
	if x.up != nil && x.up.t.Kind == balancer.KindWorker {
		counter.CountServed()
	}
	if x.c.arrival.Peer != "" {
		return
	}
	now := x.c.s.now()
	answered := cmp.Or(k.answered, now)
	given := min(cmp.Or(k.given, answered), answered)
	var upload, download time.Duration
	if x.request.sent > 0 && !k.heldBack && !x.request.grpc {
		upload = min(max(x.request.moved-given, 0), answered-given)
	}
	if k.stalled {
		download = now - answered
	}
	status := k.status
	if k.cause == causeBadResponse { // also if it has begun well
		status = 502
	}
	// The time of such a request is not the app's. An overdue one needs a duration all the same, or it would count as hanging for ever.
	if k.given == 0 && k.cause != "" && now-k.begun < time.Millisecond || k.cause == causeNoWorker && !k.overdue {
		counter.CountRefused(status)
	} else {
		counter.Count(status, max(given-k.begun, 0), answered-given-upload, upload+download)
		x.countOverdue(answered + download)
	}
	if k.cause != "" {
		counter.CountCause(k.cause)
	}
}

// cutOff resets the client of a response that the worker has broken, so that it does not take it for complete. Only a short one counts as
// failed: streams that have lasted are also cut by deploys.
func (x *exchange) cutOff() {
	if x.c.s.now()-x.record.begun < stats.OverdueTime {
		x.record.cause = causeBadResponse
	}
	x.c.sock.Close(true)
}

// countOverdue counts a request once, if it has taken too long at that time.
func (x *exchange) countOverdue(now time.Duration) {
	if k := &x.record; now-k.begun > stats.OverdueTime && !k.overdue && x.site.inner.counter != nil && x.c.arrival.Peer == "" {
		k.overdue = true
		x.site.inner.counter.CountOverdue()
	}
}
