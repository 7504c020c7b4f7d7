package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/node/portable/api/connlimit"
	"meshnode/store/spec"
)

const (
	maxBody        = 1 << 20
	maxConnections = 256

	headerTime = 5 * time.Second
	bodyTime   = 10 * time.Second
	answerTime = 60 * time.Second
	idleTime   = 60 * time.Second

	sameVersion = "use the same version of meshnode on both ends"
)

// Options are what a Server needs.
type Options struct {
	Routes  []Route // Routes are all that it answers: those of operators or those of peers.
	Access  Access
	Logger  hclog.Logger     // nil = silent
	Metrics *metrics.Metrics // nil = none
}

// Server serves one side of the control API. Use NewServer, then Serve in a goroutine of the caller's, then Close.
type Server struct {
	http     *http.Server
	limit    *connlimit.Limit
	log      hclog.Logger
	metrics  *metrics.Metrics
	active   gate
	access   Access
	refusals refusals
	closing  context.Context // ends when Close begins
	sessions *sessionGroup
}

// gate counts the requests at work and lets nobody in once it is shut.
type gate struct {
	mu   sync.Mutex
	shut bool
	in   sync.WaitGroup
}

func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.shut {
		g.in.Add(1)
	}
	return !g.shut
}

func (g *gate) shutAndWait() {
	g.mu.Lock()
	g.shut = true
	g.mu.Unlock()
	g.in.Wait()
}

// NewServer returns a server that does nothing yet.
func NewServer(o Options) *Server {
	log := o.Logger
	if log == nil {
		log = hclog.NewNullLogger()
	}
	s := &Server{log: log.Named("api"), limit: &connlimit.Limit{Max: maxConnections, Refuse: refuse,
		OnClose: func() { count(o.Metrics, metricRefused) }}, metrics: o.Metrics, access: o.Access}
	s.sessions = newSessionGroup()
	mux := http.NewServeMux()
	for _, r := range o.Routes {
		mux.HandleFunc(r.pattern, s.guarded(r))
	}
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		s.fail(w, r, Errorf(CodeNotFound, sameVersion, "there is no route %s %s", r.Method, r.URL.Path).WithReason(ReasonUnknownRoute))
	})
	s.http = &http.Server{
		Handler:           s.counted(mux),
		ReadHeaderTimeout: headerTime,
		WriteTimeout:      answerTime,
		IdleTimeout:       idleTime,
		MaxHeaderBytes:    16 << 10,
		ConnContext:       func(ctx context.Context, c net.Conn) context.Context { return withCaller(ctx, c, s.access.Caller) },
		ErrorLog:          s.log.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
	}
	closing, begin := context.WithCancel(context.Background())
	s.closing = closing
	s.http.RegisterOnShutdown(begin)
	return s
}

// Serve answers requests on l until Close, blocks, and owns l from here on. It returns nil after Close. It may be called
// for several listeners.
func (s *Server) Serve(l net.Listener) error {
	limited := s.limit.Wrap(l)
	if err := s.http.Serve(limited); err != nil && !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Close stops serving: listeners close, requests in flight get a second to finish, then their connections close and
// their contexts end. It returns when the last of them is over; a backend must not wait for it.
func (s *Server) Close() error {
	s.EndSessions()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	err := s.http.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = s.http.Close()
	}
	s.active.shutAndWait()
	if s.access.Record != nil {
		s.refusals.end(s.access.Record)
	}
	return err
}

// counted lets Close wait for every request.
func (s *Server) counted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.active.enter() {
			s.fail(w, r, Errorf(CodeUnavailable, "", "this node is stopping"))
			return
		}
		defer s.active.in.Done()
		count(s.metrics, metricRequests)
		next.ServeHTTP(w, r)
	})
}

// guarded has a route serve only those who may ask for it. Every request to change something has an entry in the audit log, also one that is refused.
func (s *Server) guarded(route Route) http.HandlerFunc {
	serve := s.serveValue
	if route.lines != nil {
		serve = s.serveLines
	} else if route.transfer != nil {
		serve = s.serveTransfer
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if route.role == rolePeer {
			serve(w, r, route, nil)
			return
		}
		r = withOperatorName(r)
		rec := s.begin(route, r)
		if rec != nil {
			r = r.WithContext(context.WithValue(r.Context(), recordKey{}, rec))
		}
		if err := s.access.permit(r.Context(), route); err != nil {
			if rec != nil {
				route.tell(w, r, rec)
			}
			s.finish(rec, nil, err)
			s.fail(w, r, err)
			return
		}
		if filter, isFiltered := s.access.findFilter(CallerOf(r.Context()), route); isFiltered {
			r = r.WithContext(context.WithValue(r.Context(), filterKey{}, filter))
		}
		serve(w, r, route, rec)
	}
}

// tell adds to an entry what a refused request was about.
func (r Route) tell(w http.ResponseWriter, from *http.Request, rec *draft) {
	if body, err := readBody(w, from, false); err == nil && r.auditOnly != nil {
		r.auditOnly(Request{http: from, body: body, audit: rec})
		rec.misread("")
	}
}

// serveValue answers with one JSON value, or with nothing when there is none.
func (s *Server) serveValue(w http.ResponseWriter, r *http.Request, route Route, rec *draft) {
	value, err := s.answer(w, r, route, rec)
	switch session, isSession := value.(Session[any]); {
	case err != nil:
		s.fail(w, r, err)
	case isSession:
		s.serveSession(w, r, route, s.recordFailure(rec, session))
	case value == nil:
		w.WriteHeader(http.StatusNoContent)
	case isBlob(value):
		w.Header().Set("Content-Type", "application/octet-stream")
		if err := route.pour(r.Context(), w, value.(Blob)); err != nil {
			s.log.Debug("answer not written", "path", r.URL.Path, "err", err)
		}
	default:
		s.reply(w, r, http.StatusOK, value)
	}
}

// pour writes a body as it is.
func (r Route) pour(ctx context.Context, w http.ResponseWriter, b Blob) error {
	if r.pace == nil {
		_, err := w.Write(b)
		return err
	}
	w.Header().Set("Content-Length", strconv.Itoa(len(b))) // a client knows when something is missing
	control := http.NewResponseController(w)
	for len(b) > 0 {
		n, err := r.pace(ctx, len(b))
		if err == nil {
			_, err = w.Write(b[:n])
		}
		if err == nil {
			err = control.Flush()
		}
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// answer reads the body and has the route answered. The context of an answer ends early enough for its error to be written.
func (s *Server) answer(w http.ResponseWriter, r *http.Request, route Route, rec *draft) (value any, err error) {
	err = errBroke // what a handler that panics leaves
	defer func() { s.finish(rec, value, err) }()
	body, failed := readBody(w, r, route.pattern == OpUploadChunks.pattern)
	if failed != nil {
		return nil, failed
	}
	app := r.PathValue("app")
	if strings.Contains(route.pattern, "{app}") {
		if err := spec.ValidateName(app); err != nil { // "all" is refused here, so that no handler meets it
			return nil, Errorf(CodeInvalid, "", "%v", err)
		}
	}
	ctx, cancel := context.WithTimeout(r.Context(), answerTime-5*time.Second)
	defer cancel()
	request := Request{App: app, http: r, body: body, audit: rec, strict: route.role != rolePeer}
	if route.configs != nil {
		return s.awaitChange(ctx, w.Header(), route, request)
	}
	return route.handler(ctx, request)
}

func (s *Server) reply(w http.ResponseWriter, r *http.Request, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	if err := json.NewEncoder(w).Encode(value); err != nil {
		s.log.Debug("answer not written", "path", r.URL.Path, "err", err)
	}
}

func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	count(s.metrics, metricErrors)
	e := toError(err)
	s.reply(w, r, httpStatus(e.Code), e)
}

// readBody reads the whole body within its time limit. The limit is lifted afterwards: left in place it would end the
// request's context while a backend is still at work.
func readBody(w http.ResponseWriter, r *http.Request, isUpload bool) ([]byte, error) {
	control := http.NewResponseController(w)
	if err := control.SetReadDeadline(time.Now().Add(bodyTime)); err != nil {
		return nil, fmt.Errorf("limit the time for the request: %w", err)
	}
	var from io.Reader = http.MaxBytesReader(w, r.Body, maxBody)
	if isUpload { // a slow line is no fault
		stream := &deadlineStream{w: w, body: from}
		defer stream.extendWriteDeadline()
		from = stream
	}
	body, err := io.ReadAll(from)
	var large *http.MaxBytesError
	switch {
	case errors.As(err, &large):
		return nil, Errorf(CodeInvalid, "", "the request is larger than %d bytes", large.Limit)
	case err != nil:
		return nil, Errorf(CodeInvalid, "try again", "the request broke off: %v", err)
	}
	if err := control.SetReadDeadline(time.Time{}); err != nil {
		return nil, fmt.Errorf("lift the time limit of the request: %w", err)
	}
	return body, nil
}
