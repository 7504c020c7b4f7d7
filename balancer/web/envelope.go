package web

import (
	"bytes"
	"regexp"
	"slices"

	"meshnode/balancer"
	"meshnode/balancer/web/http1"
)

// An envelope is a prefix of a session ID that names the session's worker: envelopeMark, the value of a sticky cookie, and a dash.
const (
	envelopeMark = "mn-"
	envelopeSize = len(envelopeMark) + cookieSize + 1
	headerMCP    = "mcp-session-id"
	maxIDOffset  = 512 // how far a body is searched for an ID
)

var (
	envelopeRE = regexp.MustCompile(`^` + envelopeMark + `[0-9a-f]{32}-.`)
	// These matches end where an ID begins: in Engine.IO's open packet, which JSONP quotes again, and in the first event of MCP over SSE.
	openPacketRE    = regexp.MustCompile(`0\{[^{}]*"sid\\?": ?\\?"`)
	endpointEventRE = regexp.MustCompile(`^(?:(?:id|retry)?:.*\n|\s)*event: ?endpoint\r?\ndata: ?\S*[?&](?i:session_?id)=`)
)

// appSession is what a request says about its Engine.IO or MCP session.
type appSession struct {
	owner       string // from the envelope; "" without one
	mcpID       string // as the app knows it
	isHandshake bool   // the response's body names a new Engine.IO session
	byAddress   bool
	isPolling   bool
	isEngineIO  bool
}

// unwrapRequest restores the app's own IDs in r. A peer that has done so already names the owner in a header.
func (s *appSession) unwrapRequest(r *http1.Request, fromPeer bool) {
	if fromPeer {
		owner := getHeader(&r.Message, headerSession)
		if len(owner) == cookieSize {
			s.owner = string(owner)
		}
	}
	for i, f := range r.Headers {
		if http1.Is(f.Name, headerMCP) {
			r.Headers[i].Value = s.unwrapID(f.Value)
			s.mcpID = string(r.Headers[i].Value)
		}
	}
	path, query, _ := bytes.Cut(r.Target, []byte{'?'})
	if bytes.Contains(query, []byte("EIO=")) || bytes.Contains(query, []byte("="+envelopeMark)) {
		r.Target = slices.Concat(path, []byte{'?'}, s.unwrapQuery(query))
	}
	if s.isHandshake { // an ID cannot be wrapped in a compressed body
		r.Headers = slices.DeleteFunc(r.Headers, func(f http1.Header) bool { return http1.Is(f.Name, "accept-encoding") })
	}
}

func (s *appSession) unwrapID(id []byte) []byte {
	if !envelopeRE.Match(id) {
		return id
	}
	s.owner = string(id[len(envelopeMark):][:cookieSize])
	return id[envelopeSize:]
}

func (s *appSession) unwrapQuery(query []byte) (unwrapped []byte) {
	version, isPolling, hasID := "", false, false
	for pair := range bytes.SplitSeq(query, []byte{'&'}) {
		name, value, _ := bytes.Cut(pair, []byte{'='})
		unwrapped = append(unwrapped, pair[:len(pair)-len(value)]...)
		switch {
		case string(name) == "EIO":
			version = string(value)
		case string(name) == "transport":
			isPolling = string(value) == "polling"
		case string(name) == "sid":
			value, hasID = s.unwrapID(value), true
		case http1.Is(name, "sessionid"), http1.Is(name, "session_id"):
			value = s.unwrapID(value)
		}
		unwrapped = append(append(unwrapped, value...), '&')
	}
	s.isPolling, s.isEngineIO = isPolling && hasID, version != ""
	s.isHandshake = version == "4" && isPolling && !hasID
	// Clients of version 3 use the ID as socket.id, and apps compare that with the server's. So it must stay as it is.
	s.byAddress = version == "3" && (isPolling || hasID)
	return unwrapped[:len(unwrapped)-1]
}

// wrapResponse wraps the ID in the headers of a local worker's response. If the body may hold an ID, it returns a wrapper for that.
func (x *exchange) wrapResponse(up *upstream, resp *http1.Response) *bodyWrapper {
	if up.target.Kind != balancer.KindWorker {
		return nil
	}
	var idStart *regexp.Regexp
	session := &x.info.session
	for i, f := range resp.Headers {
		switch {
		case http1.Is(f.Name, "content-type") && bytes.HasPrefix(f.Value, []byte(eventStreamType)):
			idStart = endpointEventRE
		case !http1.Is(f.Name, headerMCP) || len(f.Value) == 0:
		case string(f.Value) == session.mcpID: // the ID must not change, even if another worker has taken the session over
			resp.Headers[i].Value = append(formatEnvelope(session.owner), f.Value...)
		default:
			resp.Headers[i].Value = append(x.issueEnvelope(), f.Value...)
		}
	}
	if session.isHandshake {
		idStart = openPacketRE
	}
	if idStart == nil ||
		resp.Status != 200 ||
		resp.Body == http1.NoBody ||
		(resp.Body == http1.FixedLength && resp.Size == 0) {
		return nil
	}
	return &bodyWrapper{idStart: idStart, issueEnvelope: x.issueEnvelope}
}

// issueEnvelope returns the envelope for a new session of the worker that responds, or nil if the ID is to stay as it is.
func (x *exchange) issueEnvelope() []byte {
	s := x.client.shard
	if s.engine.opts.WrapsSessions == nil || !s.engine.opts.WrapsSessions(x.site.App) {
		return nil
	}
	x.site.Picker.ExpectSessions()
	return formatEnvelope(s.signSlot(x.up.target.ID))
}

func formatEnvelope(owner string) []byte {
	if owner == "" {
		return nil
	}
	return []byte(envelopeMark + owner + "-")
}

// bodyWrapper inserts an envelope into the beginning of a streamed body. It never holds bytes back.
type bodyWrapper struct {
	idStart       *regexp.Regexp // nil once the search is over
	issueEnvelope func() []byte
	seen          []byte
	hasFoundID    bool
}

// wrapID takes the next part of the body, b[from:], and returns b or a longer copy. A nil wrapper changes nothing.
func (w *bodyWrapper) wrapID(b []byte, from int) []byte {
	if w == nil || w.idStart == nil {
		return b
	}
	sent := len(w.seen)
	w.seen = append(w.seen, b[from:min(len(b), from+maxIDOffset-sent)]...)
	match := w.idStart.FindIndex(w.seen)
	if match != nil || len(w.seen) == maxIDOffset {
		w.idStart, w.seen = nil, nil
	}
	if match == nil {
		return b
	}
	w.hasFoundID = true
	at := from + match[1] - sent
	return slices.Concat(b[:at], w.issueEnvelope(), b[at:])
}
