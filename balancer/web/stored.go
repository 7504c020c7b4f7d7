package web

import (
	"bytes"
	"slices"
	"strconv"

	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// This file answers requests from memory. files.go, hashed.go and pages.go say what is kept.

// maxFirstWrite is how much of a body goes out in one write with its headers.
const maxFirstWrite = 60 << 10

// storedRequest is what a request says about the response that it wants.
type storedRequest struct {
	encodings                        cache.Encodings
	noneMatch, modifiedSince, ranges []byte
	isUnusual                        bool // only the source knows what it would answer
}

func readStoredRequest(r *http1.Request) (q storedRequest) {
	once := func(to *[]byte, value []byte) {
		q.isUnusual = q.isUnusual || *to != nil || len(value) == 0
		*to = value
	}
	for _, f := range r.Headers {
		switch {
		case http1.Is(f.Name, "accept-encoding"):
			q.encodings |= parseEncodings(f.Value)
		case http1.Is(f.Name, "if-none-match"):
			once(&q.noneMatch, f.Value)
		case http1.Is(f.Name, "if-modified-since"):
			once(&q.modifiedSince, f.Value)
		case http1.Is(f.Name, "range"):
			once(&q.ranges, f.Value)
		case http1.Is(f.Name, "if-match"), http1.Is(f.Name, "if-unmodified-since"), http1.Is(f.Name, "if-range"):
			q.isUnusual = true
		}
	}
	return q
}

// parseRange reads one range that begins within the body, as players ask for it.
func parseRange(value []byte, size int) (first, end int, ok bool) {
	spec, isBytes := bytes.CutPrefix(value, []byte("bytes="))
	from, to, hasDash := bytes.Cut(spec, []byte{'-'})
	start, err := strconv.ParseUint(string(from), 10, 31)
	if !isBytes ||
		!hasDash ||
		err != nil ||
		int(start) >= size {
		return 0, 0, false
	}
	if len(to) == 0 {
		return int(start), size, true
	}
	last, err := strconv.ParseUint(string(to), 10, 31)
	return int(start), min(int(last)+1, size), err == nil && last >= start
}

// isSameTag is the weak comparison (RFC 9110, 8.8.3.2).
func isSameTag(a, b []byte) bool {
	weak := []byte("W/")
	return len(b) > 0 && bytes.Equal(bytes.TrimPrefix(a, weak), bytes.TrimPrefix(b, weak))
}

// prepareStored fills resp, and returns the body. It is false if the request must go to the entry's source.
func prepareStored(resp *http1.Response, e *cache.Entry, q storedRequest) (body []byte, ok bool) {
	if q.ranges != nil {
		q.encodings = 0
	}
	v := e.Choose(q.encodings)
	*resp = http1.Response{Status: 200, Reason: []byte("OK"), DeclaredSize: -1,
		Message: http1.Message{Headers: append(resp.Headers[:0], v.Headers...), Body: http1.FixedLength, Size: int64(len(v.Body))}}
	switch {
	case q.noneMatch == nil && q.modifiedSince == nil:
	case isSameTag(q.noneMatch, v.ETag), q.noneMatch == nil && bytes.Equal(q.modifiedSince, e.LastModified):
		resp.Status, resp.Reason, resp.Body = 304, []byte("Not Modified"), http1.NoBody
		resp.Headers = slices.DeleteFunc(resp.Headers, describesBody)
		return nil, true
	case q.noneMatch == nil, bytes.ContainsAny(q.noneMatch, ",*"):
		return nil, false
	}
	if q.ranges == nil {
		return v.Body, true
	}
	first, end, ok := parseRange(q.ranges, len(v.Body))
	if !ok || !e.AcceptsRanges {
		return nil, false
	}
	span := "bytes " + strconv.Itoa(first) + "-" + strconv.Itoa(end-1) + "/" + strconv.Itoa(len(v.Body))
	resp.Status, resp.Reason, resp.Size = 206, []byte("Partial Content"), int64(end-first)
	resp.Headers = append(resp.Headers, http1.Header{Name: []byte("Content-Range"), Value: []byte(span)})
	return v.Body[first:end], true
}

// describesBody selects the headers that a 304 omits (RFC 9110, 15.4.5).
func describesBody(f http1.Header) bool {
	return http1.Is(f.Name, "content-type") || http1.Is(f.Name, "content-encoding") || http1.Is(f.Name, "accept-ranges") ||
		http1.Is(f.Name, "last-modified")
}

// serveStored reports whether it has taken the request. The exchange may have ended then.
func (x *exchange) serveStored(e *cache.Entry, r *http1.Request) bool {
	c, rules, q := x.client, x.info.rules, readStoredRequest(r)
	if e.IsPass() ||
		q.isUnusual ||
		!x.req.done ||
		(x.info.isHEAD && q.ranges != nil) {
		return false
	}
	q.encodings |= x.info.encoding.withheld
	if r.Minor == 0 || rules.forbidsCompression() {
		q.encodings = 0
	}
	s, resp := c.shard, &c.shard.resp
	body, ok := prepareStored(resp, e, q)
	if !ok {
		return false
	}
	resp.Headers = c.appendRequestID(append(resp.Headers, x.dateOrAge(e), s.fixed.hit), x.rec.label.id())
	if rules != nil && rules.ResponseHeaders != nil {
		resp.Headers = rules.ResponseHeaders.apply(resp.Headers)
	}
	if x.info.isHEAD && resp.Body == http1.FixedLength {
		resp.Body, resp.DeclaredSize, body = http1.NoBody, resp.Size, nil
	}
	s.engine.stats.stored.Add(1)
	x.rec.isCached = true
	x.info.closeAfter = x.info.closeAfter || s.engine.draining.Load()
	x.state, x.rec.status, x.rec.sentAt, x.rec.respondedAt = stateStreaming, resp.Status, s.now(), s.now()
	first := body
	if len(body) > maxFirstWrite {
		first = body[:maxFirstWrite]
	}
	x.stored = body[len(first):]
	x.writeStored(append(resp.Append(s.writeBuf[:0], x.info.minor, x.info.closeAfter, noExtraHeaders), first...), len(first))
	return true
}

// dateOrAge returns the header that dates a response from memory. A page that shows its age has kept its Date.
func (x *exchange) dateOrAge(e *cache.Entry) http1.Header {
	s := x.client.shard
	seconds, isShown := x.site.derived.pages.Age(e)
	if !isShown {
		return s.dateHeader()
	}
	return http1.Header{Name: s.fixed.ageName, Value: strconv.AppendInt(s.scratch.age[:0], seconds, 10)}
}

// sendStored sends the next part of the body, and reports whether there may be more work.
func (x *exchange) sendStored() (more bool) {
	c := x.client
	if c.sock.Full() {
		x.resp.flow, x.rec.clientStalled = stalled, true
		return false
	}
	part := x.stored[:min(len(c.responseBuffer()), len(x.stored))]
	x.resp.flow, x.stored = flowing, x.stored[len(part):]
	x.writeStored(part, len(part))
	return true
}

func (x *exchange) writeStored(b []byte, bodySize int) {
	c := x.client
	x.resp.sent, x.resp.lastRead = x.resp.sent+int64(bodySize), c.shard.now()
	if c.sock.Write(b) != nil {
		c.sock.Close(true)
		return
	}
	if len(x.stored) == 0 {
		x.finish()
	}
}

// toStored prepares a source's response for keeping. Its headers must not share their memory with anything.
func toStored(r cache.Response) cache.Response {
	resp := &http1.Response{Message: http1.Message{Headers: slices.DeleteFunc(r.Headers, isOfOneResponse)}}
	r.Compresses = len(r.Body) >= minStoredCompressSize && isCompressible(resp)
	if r.Compresses {
		ensureVaryByEncoding(resp)
	}
	r.Headers = resp.Headers
	return r
}

// minStoredCompressSize is lower than minCompressSize, because it is done once.
const minStoredCompressSize = 256

func isOfOneResponse(f http1.Header) bool {
	return http1.Is(f.Name, "date") || http1.Is(f.Name, "content-length") || http1.Is(f.Name, "connection") ||
		http1.Is(f.Name, "keep-alive") || http1.Is(f.Name, "cache-status")
}
