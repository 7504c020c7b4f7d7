package web

import (
	"strconv"
	"time"
	"unicode/utf8"

	"meshnode/balancer/proxy/web/http1"
)

// record is the line of a request in its site's log, and what is to stand in it in the end.
type record struct {
	line     []byte        // what is known from the beginning; empty = nobody wants it
	begun    time.Duration // when the head had come,
	given    time.Duration // when a worker or a peer was given the request for the last time,
	answered time.Duration // and when the head of its answer had come; 0 = it has not
	status   int
	label    requestLabel
	cause    string // see Cause; empty for a response of the app

	stalled  bool // the client has held the response up
	heldBack bool // the worker has held the body of the request up
	noWorker bool // it has had to wait because the app had no worker at all
	returned bool // it goes back to the peer that has sent it, because the workers here are busy
	dropped  bool // a peer's worker has ended the connection without a response
	overdue  bool // it was counted as that
	counted  bool

	callStatus string // the grpc-status in the head of the answer; a call with messages has it in the trailers
}

// clientGone is the status of a request whose client did not wait for the answer, as NGINX has it.
const clientGone = 499

// open begins the line of a request.
func (w *origin) open(b []byte, r *http1.Request) []byte {
	b = time.Now().UTC().AppendFormat(append(b, `{"time":"`...), "2006-01-02T15:04:05.000000Z")
	b = quote(append(b, `","id":`...), w.id)
	b = w.client.Addr().Unmap().AppendTo(append(b, `,"client":"`...))
	b = append(b, '"')
	if w.user != nil {
		b = quote(append(b, `,"user":`...), w.user)
	}
	b = quote(append(b, `,"method":`...), r.Method)
	b = append(b, `,"scheme":"http`...)
	if w.secure {
		b = append(b, 's')
	}
	b = quote(append(b, `","host":`...), w.host)
	b = quote(append(b, `,"target":`...), w.target)
	if w.http2 {
		b = append(b, `,"protocol":"HTTP/2.0"`...)
	} else {
		b = append(append(b, `,"protocol":"HTTP/1.`...), '0'+r.Minor, '"')
	}
	for _, f := range r.Fields {
		switch {
		case http1.Is(f.Name, "referer"):
			b = quote(append(b, `,"referer":`...), f.Value)
		case http1.Is(f.Name, "user-agent"):
			b = quote(append(b, `,"user_agent":`...), f.Value)
		}
	}
	return b
}

// log counts the exchange, which ends now, and writes its line.
func (x *exchange) log() {
	x.countExchange()
	k := &x.record
	if len(k.line) == 0 {
		return
	}
	now, sent := x.c.s.now(), x.answer.sent
	if x.answer.compressor != nil {
		sent = x.answer.compressor.sent
	}
	b := strconv.AppendInt(append(k.line, `,"status":`...), int64(k.status), 10)
	b = appendCause(b, k.cause)
	if x.request.grpc {
		b = appendCallStatus(b, k.callStatus, x.answer.chunks.Trailers(nil))
	}
	b = strconv.AppendInt(append(b, `,"received":`...), x.request.sent, 10)
	b = strconv.AppendInt(append(b, `,"sent":`...), sent, 10)
	if k.given > 0 {
		node, worker := x.nameTarget()
		b = quote(append(b, `,"node":`...), []byte(node))
		if worker != "" {
			b = quote(append(b, `,"worker":`...), []byte(worker))
		}
	}
	answered, given := k.answered, k.given
	if answered == 0 {
		answered = now
	}
	if given == 0 {
		given = answered
	}
	for _, part := range [...]struct {
		name string
		took time.Duration
	}{{"seconds", now - k.begun}, {"queue_seconds", given - k.begun}, {"worker_seconds", answered - given}, {"transfer_seconds", now - answered}} {
		b = append(append(append(b, `,"`...), part.name...), `":`...)
		b = appendSeconds(b, max(0, part.took))
	}
	k.line = append(b, '}')
	x.site.Log(k.line)
	k.line = k.line[:0]
}

func appendCause(b []byte, cause string) []byte {
	if cause == "" {
		return b
	}
	return append(append(append(b, `,"cause":"`...), cause...), '"')
}

// appendCallStatus appends the status with which a worker has ended a gRPC call, if there is one.
func appendCallStatus(b []byte, status string, trailers []byte) []byte {
	code, ok := parseCallStatus(status, trailers)
	if !ok {
		return b
	}
	return strconv.AppendUint(append(b, `,"grpc_status":`...), code, 10)
}

// appendSeconds appends a time with six digits behind the point.
func appendSeconds(b []byte, d time.Duration) []byte {
	b = append(strconv.AppendInt(b, int64(d/time.Second), 10), '.')
	for us, unit := d%time.Second/time.Microsecond, time.Duration(100_000); unit > 0; unit /= 10 {
		b = append(b, '0'+byte(us/unit%10))
	}
	return b
}

// note writes the line of a request that was answered here.
func (c *client) note(r *http1.Request, m *routing, why *http1.Refusal) {
	cause := c.countRefusal(m.site, why)
	if m.site == nil || m.site.Log == nil || c.arrival.Peer != "" {
		return
	}
	c.s.scratch.line = m.open(c.s.scratch.line[:0], r)
	c.s.scratch.line = strconv.AppendInt(append(c.s.scratch.line, `,"status":`...), int64(why.Status), 10)
	c.s.scratch.line = append(appendCause(c.s.scratch.line, cause), `,"seconds":0}`...)
	m.site.Log(c.s.scratch.line)
}

// quote appends a text of somebody's as a string of JSON, in which it stays text wherever it is shown.
func quote(b, text []byte) []byte {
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
