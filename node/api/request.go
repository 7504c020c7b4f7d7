package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"time"

	"meshnode/store/spec"
)

// Request is a request whose body has been read.
type Request struct {
	App    string // App is the one that the path names, if it does: a valid name, and never "all".
	http   *http.Request
	body   []byte
	record *draft
	strict bool // unknown fields are refused, so that a misspelt or newer request is never half obeyed
}

// Part returns an open part of the path, such as "node".
func (r Request) Part(name string) string { return r.http.PathValue(name) }

// Over calls f when the answer is written, or nobody waits for it any more.
func (r Request) Over(f func()) { context.AfterFunc(r.http.Context(), f) }

// None stands for a request or an answer without a body.
type None struct{}

// Command is an encoded change of the configuration, sent as it is.
type Command []byte

// addressed is an input that stands in the address of a request.
type addressed[T any] interface{ from(r Request) (T, error) }

// noted is an input or an answer of which something belongs into the audit log.
type noted interface{ note(r *draft) }

// read decodes what a request asks for.
func read[In any](r Request) (in In, err error) {
	switch v := any(in).(type) {
	case None:
		return in, nil
	case addressed[In]:
		in, err = v.from(r)
	case Command:
		if len(r.body) == 0 {
			return in, Errorf(CodeInvalid, "", "the request has no body")
		}
		return any(Command(r.body)).(In), nil
	case Blob:
		return any(Blob(r.body)).(In), nil
	case KeyStep: // what a node does not know of a key must not be half done
		r.strict = true
		err = r.decode(&in)
	default:
		err = r.decode(&in)
	}
	if n, ok := any(in).(noted); ok && err == nil {
		n.note(r.record)
	}
	return in, err
}

// decode reads the body as one JSON value into v.
func (r Request) decode(v any) error {
	if len(bytes.TrimSpace(r.body)) == 0 {
		return Errorf(CodeInvalid, "", "the request has no body")
	}
	d := json.NewDecoder(bytes.NewReader(r.body))
	if r.strict {
		d.DisallowUnknownFields()
	}
	if err := d.Decode(v); err != nil {
		r.record.misread("the request is not understood") // the whole error may name a value that was sent
		return Errorf(CodeInvalid, sameVersion, "the request is not understood: %v", err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return Errorf(CodeInvalid, "", "the request holds more than one value")
	}
	return nil
}

// shown is an answer as its caller gets it: nil where there is none to give, [] for a missing list, which scripts never read as null, and without what he may not see.
func shown[Out any](c Caller, record *draft, out Out) any {
	if n, ok := any(out).(noted); ok {
		n.note(record)
	}
	switch v := any(out).(type) {
	case None:
		return nil
	case interface{ shownTo(Caller) Out }:
		return v.shownTo(c)
	case interface{ filled() Out }:
		return v.filled()
	}
	if v := reflect.ValueOf(out); v.Kind() == reflect.Slice && v.IsNil() {
		return reflect.MakeSlice(v.Type(), 0, 0).Interface()
	}
	return out
}

// WorkersQuery asks for the workers of an app; empty = of all.
type WorkersQuery struct{ App string }

func (WorkersQuery) from(r Request) (WorkersQuery, error) {
	return WorkersQuery{App: r.http.URL.Query().Get("app")}, nil
}

func (q WorkersQuery) values() url.Values { return url.Values{"app": {q.App}} }

// ProgressQuery asks how far a release is; 0 = what each node is to run now, rolled out or not.
type ProgressQuery struct{ Release uint64 }

func (ProgressQuery) from(r Request) (ProgressQuery, error) {
	release, err := strconv.ParseUint(r.http.URL.Query().Get("release"), 10, 64)
	if err != nil {
		return ProgressQuery{}, Errorf(CodeInvalid, sameVersion, "the release asked about is no number")
	}
	return ProgressQuery{Release: release}, nil
}

func (q ProgressQuery) values() url.Values {
	return url.Values{"release": {strconv.FormatUint(q.Release, 10)}}
}

// ReloadRequest asks for a new release of the same app.
type ReloadRequest struct {
	Order spec.Order `json:"order"` // in which workers are replaced; empty = the app's own
	// AllowProductionSecrets is as in DeployRequest.
	AllowProductionSecrets bool `json:"allow_production_secrets,omitempty"`
}

// ScaleRequest asks for another number of workers per node: "4", "+1", "-1" or "max".
type ScaleRequest struct {
	Workers string `json:"workers"`
}

// RollbackRequest asks for the content of a former release; 0 = the last that served before the present one.
type RollbackRequest struct {
	Release uint64 `json:"release"`
}

// KeptRequest asks which secret variables have these values already, so that a change that is none can be told.
type KeptRequest struct {
	Values map[string]string `json:"values"`
}

// KeptAnswer names them.
type KeptAnswer struct {
	Names []string `json:"names"`
}

// SetRequest changes settings of the cluster by their keys.
type SetRequest struct {
	Values map[string]string `json:"values"`
}

// UpgradeRequest names the binary that is to take the node's place, on the node's server.
type UpgradeRequest struct {
	Path string `json:"path"`
}

// LeaseRequest asks the leader for another lease for the named server.
type LeaseRequest struct {
	Node string `json:"node"`
}

// Applied is the index at which a change was committed.
type Applied struct {
	Index uint64 `json:"index"`
}

func (r StartRequest) note(to *draft)  { to.about(r.App.Name) }
func (r ReloadRequest) note(to *draft) { to.note("order", string(r.Order)) }
func (r ScaleRequest) note(to *draft)  { to.note("workers", r.Workers) }

func (r RollbackRequest) note(to *draft) {
	if r.Release != 0 {
		to.note("release", strconv.FormatUint(r.Release, 10))
	}
}

func (r UpgradeRequest) note(to *draft) { to.note("path", r.Path) }

func (r SetRequest) note(to *draft) {
	for key, value := range r.Values {
		if i := strings.LastIndexByte(value, ':'); key == spec.SettingEAB { // behind it stands a secret
			value = value[:i+1] + spec.Masked
		} else if key == spec.SettingNotify && value != "" {
			value = spec.Masked
		}
		to.note(key, value)
	}
}

func (r OperatorRequest) note(to *draft) {
	to.note("operator", r.Name)
	to.note("role", r.Role)
	to.note("ttl", time.Duration(r.TTL*float64(time.Second)).String())
}

func (r RecoverRequest) note(to *draft) {
	to.note("lost", strings.Join(r.Lost, ","))
	to.note("dry_run", strconv.FormatBool(r.DryRun))
}

func (a Admission) note(to *draft) {
	to.note("node", a.Node)
	to.note("addr", a.Addr)
}

func (t NewToken) note(to *draft) { to.note("id", t.ID) }

// ForgetRequest asks the leader to remove a server that gossip does not know.
type ForgetRequest struct {
	ID string `json:"id"`
}
