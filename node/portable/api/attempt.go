package api

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// appsHeader tells the audit log which apps a request concerns when its path and body do not.
const appsHeader = "Meshnode-Apps"

const reportTimeout = 2 * time.Second

// RefusalReport describes a command that failed before it sent its change to the node.
type RefusalReport struct {
	Command string `json:"verb"`
	Code    string `json:"code"`
	Message string `json:"message"`
}

// note sets the command name in the pending audit entry.
func (r RefusalReport) note(audit *draft) {
	if audit != nil && r.Command != "" {
		audit.entry.What = clip(r.Command)
	}
}

// RefusalRoute handles OpReportRefusal. It returns the reported error, so that the audit entry records it as the outcome.
func RefusalRoute() Route {
	return OpReportRefusal.Handle(func(_ context.Context, _ Request, in RefusalReport) (None, error) {
		codes := []string{CodeForbidden, CodeConflict, CodeNoQuorum, CodeNotFound, CodeUnavailable, CodeFailed, CodeGivenUp}
		if !slices.Contains(codes, in.Code) { // in particular, callers must not record a success
			in.Code = CodeInvalid
		}
		return None{}, &Error{Code: in.Code, Message: in.Message}
	})
}

// Attempt tracks the requests of a mutating CLI command, so that an early failure reaches the audit log. Such a command reads and compares
// first and may fail at that point; the node cannot distinguish these reads from a plan or status command.
type Attempt struct {
	command string

	mu      sync.Mutex // guards all below
	client  *Client    // sent the last request; nil if there was no response
	apps    string
	audited bool // the node has an audit entry: a change was requested, or an upload refused
}

type attemptKey struct{}

// BeginAttempt starts an Attempt for a command. Requests made with the returned context are tracked.
func BeginAttempt(ctx context.Context, command string) (context.Context, *Attempt) {
	a := &Attempt{command: command}
	return context.WithValue(ctx, attemptKey{}, a), a
}

// attemptFrom returns the context's Attempt, or nil. The unexported methods accept a nil receiver.
func attemptFrom(ctx context.Context) *Attempt {
	a, _ := ctx.Value(attemptKey{}).(*Attempt)
	return a
}

// recordApps stores the apps that the command looked up last, which are the apps it intends to change.
func (a *Attempt) recordApps(names []string) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.apps = clip(strings.Join(names, ","))
}

func (a *Attempt) setHeader(h http.Header) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	// Control characters are invalid in a header value.
	if a.apps != "" && !strings.ContainsFunc(a.apps, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		h.Set(appsHeader, a.apps)
	}
}

// recordResponse records a request's outcome. action is its audit log name, or "" for a read. Only errors from the node have a code.
func (a *Attempt) recordResponse(c *Client, action string, err error) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	refused := CodeOf(err) != ""
	if a.client = c; err != nil && !refused {
		a.client = nil
	}
	a.audited = a.audited ||
		isChange(action) ||
		(action != "" && refused)
}

// ReportFailure writes err to the node's audit log, unless the node already has an entry or was unreachable. Only the text of an *Error is
// sent, because other errors may quote an app file.
func (a *Attempt) ReportFailure(ctx context.Context, err error) {
	a.mu.Lock()
	client, audited := a.client, a.audited
	a.mu.Unlock()
	if client == nil || audited {
		return
	}
	report := RefusalReport{Command: a.command, Code: CodeInvalid,
		Message: "its flags, its files or its build failed a check of the command line"}
	if e := (*Error)(nil); errors.As(err, &e) {
		report.Code, report.Message = e.Code, e.Error()
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	defer client.Close()
	_, _ = Ask(ctx, client, OpReportRefusal, report) // the response echoes the error
}
