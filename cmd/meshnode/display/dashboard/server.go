package dashboard

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"meshnode/balancer/stats"
	"meshnode/cmd/meshnode/connect"
)

var (
	//go:embed page/index.html
	pageTemplate string
	//go:embed page/style.css
	pageStyle string
	//go:embed page/format.js
	scriptFormat string
	//go:embed page/chart.js
	scriptChart string
	//go:embed page/tables.js
	scriptTables string
	//go:embed page/past.js
	scriptPast string
	//go:embed page/page.js
	scriptPage string
)

// Server is the dashboard's HTTP handler. Its access key is part of every URL, since a cookie would leak to other servers on localhost.
type Server struct {
	source      *Source
	key, ticket string // random secrets; see URL and TicketURL
	ticketUsed  atomic.Bool
	page, csp   string // the HTML and its Content-Security-Policy
}

// NewServer returns a Server with a random access key.
func NewServer(source *Source) *Server {
	script := "'use strict';\n" + scriptFormat + scriptChart + scriptTables + scriptPast + scriptPage
	hash := func(text string) string {
		sum := sha256.Sum256([]byte(text))
		return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
	}
	return &Server{source: source, key: rand.Text(), ticket: rand.Text(),
		page: strings.NewReplacer("{{style}}", pageStyle, "{{script}}", script).Replace(pageTemplate),
		csp: fmt.Sprintf("default-src 'none'; script-src %s; style-src %s; connect-src 'self'; img-src data:; base-uri 'none'; "+
			"form-action 'none'; frame-ancestors 'none'", hash(script), hash(pageStyle))}
}

// URL returns the page's URL, including the access key.
func (s *Server) URL(addr net.Addr) string { return fmt.Sprintf("http://%s/?key=%s", addr, s.key) }

// TicketURL returns a single-use URL that redirects to the page. Use it on the browser's command line, which other users can read.
func (s *Server) TicketURL(addr net.Addr) string {
	return fmt.Sprintf("http://%s/?ticket=%s", addr, s.ticket)
}

func constantTimeEqual(a, b string) bool {
	return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1
}

// isLoopbackName reports whether a Host header names the loopback interface. The check prevents DNS rebinding.
func isLoopbackName(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return slices.Contains([]string{"127.0.0.1", "localhost", "::1"}, host)
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for name, value := range map[string]string{"Content-Security-Policy": s.csp, "Referrer-Policy": "no-referrer",
		"Cache-Control": "no-store", "X-Content-Type-Options": "nosniff", "Cross-Origin-Resource-Policy": "same-origin"} {
		w.Header().Set(name, value)
	}
	switch query := r.URL.Query(); {
	case isLoopbackName(r.Host) && constantTimeEqual(query.Get("ticket"), s.ticket) && !s.ticketUsed.Swap(true):
		http.Redirect(w, r, "/?key="+s.key, http.StatusSeeOther)
	case !isLoopbackName(r.Host) || !constantTimeEqual(query.Get("key"), s.key):
		http.Error(w, "open the address that meshnode dashboard has printed", http.StatusForbidden)
	case r.Method != http.MethodGet:
		http.Error(w, "the dashboard only reads", http.StatusMethodNotAllowed)
	case r.URL.Path == "/":
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = io.WriteString(w, s.page) // the browser may have disconnected
	case r.URL.Path == "/data":
		s.serveData(w, r)
	default:
		http.NotFound(w, r)
	}
}

func (s *Server) serveData(w http.ResponseWriter, r *http.Request) {
	resolutionBySpan := map[string]time.Duration{"5m": 5 * time.Second, "1h": time.Minute, "24h": 15 * time.Minute, "7d": time.Hour}
	params := r.URL.Query()
	resolution, ok := resolutionBySpan[params.Get("span")]
	if !ok {
		resolution = time.Minute
	}
	q := Query{App: params.Get("app"), Step: resolution, AllEvents: params.Get("all") == "events", AllLogs: params.Get("all") == "logs"}
	var failure stats.Failure
	if json.Unmarshal([]byte(params.Get("failure")), &failure) == nil && failure.Node != "" && !failure.Time.IsZero() {
		q.Failure = &failure
	}
	snapshot, err := s.source.Take(r.Context(), q)
	if err != nil {
		http.Error(w, connect.UnwrapDialError(err).Error(), http.StatusBadGateway)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(snapshot); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}
