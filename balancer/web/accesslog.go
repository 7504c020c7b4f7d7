package web

import (
	"strconv"
	"time"
	"unicode/utf8"

	"meshnode/balancer/web/http1"
)

// requestRecord collects the data about a request that the access log and the statistics need. Times are on the event loop's clock.
type requestRecord struct {
	line        []byte        // start of the JSON log line; empty if logging is off
	start       time.Duration // arrival of the request headers
	sentAt      time.Duration // latest dispatch to a worker or peer; 0 if none
	respondedAt time.Duration // arrival of the response headers; 0 if none
	status      int
	label       requestLabel // method, path and ID for the per-route statistics
	cause       string       // see Cause; empty if the app responded

	clientStalled bool // the client was slow to read the response
	workerStalled bool // the worker was slow to read the request body
	noWorker      bool // the request waited because the app had no workers
	returned      bool // returned to the forwarding peer because local workers are busy
	dropped       bool // a peer's worker closed the connection without responding
	overdue       bool // already counted as exceeding stats.OverdueTime
	silent        bool // its wait for a response was reported to WorkerConn.OnSilence
	isCached      bool // answered from memory
	counted       bool // already added to the statistics

	grpcStatus string // from the response headers; calls with messages use the trailers instead
}

// statusClientGone is NGINX's status for a client that disconnected before the response.
const statusClientGone = 499

func (o *origin) startLogLine(b []byte, r *http1.Request) []byte {
	b = time.Now().UTC().AppendFormat(append(b, `{"time":"`...), "2006-01-02T15:04:05.000000Z")
	b = appendQuoted(append(b, `","id":`...), o.id)
	b = o.client.Addr().Unmap().AppendTo(append(b, `,"client":"`...))
	b = append(b, '"')
	if o.user != nil {
		b = appendQuoted(append(b, `,"user":`...), o.user)
	}
	b = appendQuoted(append(b, `,"method":`...), r.Method)
	b = append(b, `,"scheme":"http`...)
	if o.secure {
		b = append(b, 's')
	}
	b = appendQuoted(append(b, `","host":`...), o.host)
	b = appendQuoted(append(b, `,"target":`...), o.target)
	if o.http2 {
		b = append(b, `,"protocol":"HTTP/2.0"`...)
	} else {
		b = append(append(b, `,"protocol":"HTTP/1.`...), '0'+r.Minor, '"')
	}
	for _, f := range r.Headers {
		switch {
		case http1.Is(f.Name, "referer"):
			b = appendQuoted(append(b, `,"referer":`...), f.Value)
		case http1.Is(f.Name, "user-agent"):
			b = appendQuoted(append(b, `,"user_agent":`...), f.Value)
		}
	}
	return b
}

func (x *exchange) logAndCount() {
	x.countExchange()
	rec := &x.rec
	if len(rec.line) == 0 {
		return
	}
	now, sent := x.client.shard.now(), x.resp.sent
	if x.resp.compressor != nil {
		sent = x.resp.compressor.sent
	}
	b := strconv.AppendInt(append(rec.line, `,"status":`...), int64(rec.status), 10)
	b = appendCause(b, rec.cause)
	if x.req.isGRPC {
		b = appendGRPCStatus(b, rec.grpcStatus, x.resp.chunks.Trailers(nil))
	}
	b = strconv.AppendInt(append(b, `,"received":`...), x.req.sent, 10)
	b = strconv.AppendInt(append(b, `,"sent":`...), sent, 10)
	if rec.sentAt > 0 {
		node, worker := x.targetNames()
		b = appendQuoted(append(b, `,"node":`...), []byte(node))
		if worker != "" {
			b = appendQuoted(append(b, `,"worker":`...), []byte(worker))
		}
	}
	respondedAt, sentAt := rec.respondedAt, rec.sentAt
	if respondedAt == 0 {
		respondedAt = now
	}
	if sentAt == 0 {
		sentAt = respondedAt
	}
	for _, part := range [...]struct {
		name string
		took time.Duration
	}{{"seconds", now - rec.start}, {"queue_seconds", sentAt - rec.start}, {"worker_seconds", respondedAt - sentAt},
		{"transfer_seconds", now - respondedAt}} {
		b = append(append(append(b, `,"`...), part.name...), `":`...)
		b = appendSeconds(b, max(0, part.took))
	}
	rec.line = append(b, '}')
	x.site.Log(rec.line)
	rec.line = rec.line[:0]
}

func appendCause(b []byte, cause string) []byte {
	if cause == "" {
		return b
	}
	return append(append(append(b, `,"cause":"`...), cause...), '"')
}

func appendGRPCStatus(b []byte, status string, trailers []byte) []byte {
	code, ok := parseGRPCStatus(status, trailers)
	if !ok {
		return b
	}
	return strconv.AppendUint(append(b, `,"grpc_status":`...), code, 10)
}

// appendSeconds appends d in seconds with six decimal places.
func appendSeconds(b []byte, d time.Duration) []byte {
	b = append(strconv.AppendInt(b, int64(d/time.Second), 10), '.')
	for us, unit := d%time.Second/time.Microsecond, time.Duration(100_000); unit > 0; unit /= 10 {
		b = append(b, '0'+byte(us/unit%10))
	}
	return b
}

// logLocalReply counts and logs a request that the proxy responded to without contacting a worker.
func (c *client) logLocalReply(r *http1.Request, rt *routeResult, refusal *http1.StatusError) {
	cause := c.countRefusal(rt.site, refusal)
	if rt.site == nil || rt.site.Log == nil || c.conn.Peer != "" {
		return
	}
	c.shard.scratch.logLine = rt.startLogLine(c.shard.scratch.logLine[:0], r)
	c.shard.scratch.logLine = strconv.AppendInt(append(c.shard.scratch.logLine, `,"status":`...), int64(refusal.Status), 10)
	c.shard.scratch.logLine = append(appendCause(c.shard.scratch.logLine, cause), `,"seconds":0}`...)
	rt.site.Log(c.shard.scratch.logLine)
}

// appendQuoted appends untrusted text as a JSON string. Control characters and invalid UTF-8 are escaped, so it is safe to display.
func appendQuoted(b, text []byte) []byte {
	b = append(b, '"')
	for i := 0; i < len(text); {
		c := text[i]
		if c >= ' ' && c < 0x7f {
			if c == '"' || c == '\\' {
				b = append(b, '\\')
			}
			b = append(b, c)
			i++
			continue
		}
		r, n := utf8.DecodeRune(text[i:])
		if r == utf8.RuneError && n == 1 {
			r = rune(c)
		}
		if r < 0xa0 || n == 1 {
			b = append(b, '\\', 'u', '0', '0', "0123456789abcdef"[r>>4&15], "0123456789abcdef"[r&15])
		} else {
			b = append(b, text[i:i+n]...)
		}
		i += n
	}
	return append(b, '"')
}
