package web

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
)

func startSessionSite(t *testing.T, at topology, respond func(worker string, w http.ResponseWriter, r *http.Request)) *site {
	t.Helper()
	s := at.site(t, Route{Hosts: []string{"shop.test"}, Site: &Site{App: "shop"}})
	for _, id := range []string{"shop/0#1", "shop/1#2", "shop/2#3"} {
		s.worker(id, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Worker", id)
			respond(id, w, r)
		})
	}
	return s
}

func testEnvelopesInHeaders(t *testing.T, at topology) {
	s := startSessionSite(t, at, func(worker string, w http.ResponseWriter, r *http.Request) {
		w.Header().Set(headerMCP, "own")
		fmt.Fprint(w, worker, " ", r.Header.Get(headerMCP), r.Header.Get(headerSession))
	})
	first, worker := parseResponse(t, s.fetch("POST / HTTP/1.1\r\n"+shopEnd))
	wrapped, stream := first.Header.Get(headerMCP), s.http2Client()
	for _, method := range []string{"POST", "GET", "DELETE"} {
		got := roundTrip(stream, streamRequest(method, "shop.test", nil, http.Header{"Mcp-Session-Id": {wrapped}}))
		if got != "200 "+worker+"own" {
			t.Errorf("%s over HTTP/2: %q, want %s", method, got, worker)
		}
	}
	ofGoneWorker := envelopeMark + strings.Repeat("0", cookieSize) + "-own"
	for id, want := range map[string]string{wrapped: worker + "own", "own": " own", ofGoneWorker: " own"} {
		res, got := parseResponse(t, s.fetch("POST / HTTP/1.1\r\nMcp-Session-Id: "+id+"\r\n"+shopEnd))
		if !strings.HasSuffix(got, want) || res.Header.Get(headerMCP) != id {
			t.Errorf("%s: %q with the ID %s", id, got, res.Header.Get(headerMCP))
		}
	}
}

func testEnvelopesInBodies(t *testing.T, at topology) {
	const handshake = "/chat?EIO=4&transport=polling"
	bodies := map[string]string{ // @ marks the envelope
		handshake:                       `0{"sid":"@own","upgrades":[]}`,
		handshake + "&j=0":              `___eio[0]("0{\"sid\":\"@own\"}");`,
		handshake + "&sid=own":          `40{"sid":"own"}`,
		"/chat?EIO=3&transport=polling": `14:0{"sid":"own"}`,
		"/sse":                          "event: endpoint\r\ndata: /messages?session_id=@own\r\n\r\n",
		"/news":                         "data: /messages?sessionId=own\n\n",
	}
	s := startSessionSite(t, at, func(_ string, w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		w.Header().Set("Query", r.URL.RawQuery)
		for _, letter := range strings.ReplaceAll(bodies[r.RequestURI], "@", "") {
			fmt.Fprint(w, string(letter))
			if r.Header.Get("Pieces") != "" {
				w.(http.Flusher).Flush()
			}
		}
	})
	anyEnvelope := regexp.MustCompile(`mn-\w{32}-`)
	for target, want := range bodies {
		for _, version := range []string{"1.1", "1.0", "1.1\r\nPieces: yes"} {
			first, got := parseResponse(t, s.fetch("GET "+target+" HTTP/"+version+"\r\n"+shopEnd))
			if anyEnvelope.ReplaceAllString(got, "@") != want {
				t.Errorf("%s, %q: %q", target, version, got)
			}
			envelope := anyEnvelope.FindString(got)
			next, _ := parseResponse(t, s.fetch("POST /?a&sid="+envelope+"own&b= HTTP/1.1\r\n"+shopEnd))
			if next.Header.Get("Query") != "a&sid=own&b=" || (envelope != "" && next.Header.Get("Worker") != first.Header.Get("Worker")) {
				t.Errorf("%s: %v after %v", target, next.Header, first.Header)
			}
		}
		request := streamRequest("GET", "shop.test", nil, nil)
		request.URL.Path, request.URL.RawQuery, _ = strings.Cut(target, "?")
		request.Header = http.Header{}
		got := roundTrip(s.http2Client(), request)
		if anyEnvelope.ReplaceAllString(got, "@") != "200 "+strings.TrimSpace(want) {
			t.Errorf("%s over HTTP/2: %q", target, got)
		}
	}
}

func TestEnvelopeInSplitBody(t *testing.T) {
	const body = `0{"sid":"own"}`
	for cut := range len(body) {
		w := bodyWrapper{idStart: openPacketRE, issueEnvelope: func() []byte { return []byte("@") }}
		got := string(w.wrapID([]byte(body[:cut]), 0)) + string(w.wrapID([]byte(body[cut:]), 0))
		if got != `0{"sid":"@own"}` {
			t.Errorf("cut at %d: %s", cut, got)
		}
	}
}
