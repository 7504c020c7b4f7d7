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

// Request is an incoming API request whose body has been read.
type Request struct {
	App    string // the app named in the path, if any; a valid name, never "all"
	http   *http.Request
	body   []byte
	audit  *draft // the pending audit log entry; nil if not audited
	strict bool   // reject unknown fields, so that a misspelled or newer request is never partly applied
}

// Param returns a path parameter, such as "node".
func (r Request) Param(name string) string { return r.http.PathValue(name) }

// OnDone arranges for f to run once the response is written or the client has gone away.
func (r Request) OnDone(f func()) { context.AfterFunc(r.http.Context(), f) }

// None is the type of a request or response without a body.
type None struct{}

// Command is an encoded configuration change, sent as raw bytes.
type Command []byte

// queryParser is implemented by inputs that are sent in the URL instead of the body.
type queryParser[T any] interface{ from(r Request) (T, error) }

// auditable is implemented by inputs and responses that add details to the pending audit entry.
type auditable interface{ note(r *draft) }

func decodeInput[In any](r Request) (in In, err error) {
	switch v := any(in).(type) {
	case None:
		return in, nil
	case queryParser[In]:
		in, err = v.from(r)
	case Command:
		if len(r.body) == 0 {
			return in, Errorf(CodeInvalid, "", "the request has no body")
		}
		return any(Command(r.body)).(In), nil
	case Blob:
		return any(Blob(r.body)).(In), nil
	case KeyStep: // a key rotation step with unknown fields must not be partly applied
		r.strict = true
		err = r.decodeJSON(&in)
	default:
		err = r.decodeJSON(&in)
	}
	if n, ok := any(in).(auditable); ok && err == nil {
		n.note(r.audit)
	}
	return in, err
}

func (r Request) decodeJSON(v any) error {
	if len(bytes.TrimSpace(r.body)) == 0 {
		return Errorf(CodeInvalid, "", "the request has no body")
	}
	d := json.NewDecoder(bytes.NewReader(r.body))
	if r.strict {
		d.DisallowUnknownFields()
	}
	if err := d.Decode(v); err != nil {
		r.audit.misread("the request is not understood") // audit this text instead of err, which may quote a value
		return Errorf(CodeInvalid, sameVersion, "the request is not understood: %v", err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return Errorf(CodeInvalid, "", "the request holds more than one value")
	}
	return nil
}

// prepareResponse audits out and returns the value to send: nil for None, otherwise out redacted for the caller, with [] for nil slices.
func prepareResponse[Out any](c Caller, audit *draft, out Out) any {
	if n, ok := any(out).(auditable); ok {
		n.note(audit)
	}
	switch v := any(out).(type) {
	case None:
		return nil
	case interface{ redactFor(Caller) Out }:
		return v.redactFor(c)
	case interface{ filled() Out }:
		return v.filled()
	}
	if v := reflect.ValueOf(out); v.Kind() == reflect.Slice && v.IsNil() {
		return reflect.MakeSlice(v.Type(), 0, 0).Interface()
	}
	return out
}

// WorkersQuery requests the workers of an app, or of all apps if App is empty.
type WorkersQuery struct {
	App         string
	WithMissing bool // also list workers with the status WorkerMissing
}

func (WorkersQuery) from(r Request) (WorkersQuery, error) {
	return WorkersQuery{App: r.http.URL.Query().Get("app"), WithMissing: r.HasQuery("missing")}, nil
}

func (q WorkersQuery) values() url.Values {
	v := url.Values{"app": {q.App}}
	if q.WithMissing {
		v.Set("missing", "1")
	}
	return v
}

// ProgressQuery requests the progress of a release. 0 means the release that each node should currently run, even mid-rollout.
type ProgressQuery struct{ Release uint64 }

func (ProgressQuery) from(r Request) (ProgressQuery, error) {
	release, err := strconv.ParseUint(r.http.URL.Query().Get("release"), 10, 64)
	if err != nil {
		return ProgressQuery{}, Errorf(CodeInvalid, sameVersion, "the release is not a valid number")
	}
	return ProgressQuery{Release: release}, nil
}

func (q ProgressQuery) values() url.Values {
	return url.Values{"release": {strconv.FormatUint(q.Release, 10)}}
}

// ReloadRequest requests a new release of an app with unchanged settings.
type ReloadRequest struct {
	Order spec.Order `json:"order"` // how workers are replaced; empty = the app's setting
	// AllowProductionSecrets is as in DeployRequest.
	AllowProductionSecrets bool `json:"allow_production_secrets,omitempty"`
	// SkipTrial releases the new workers even if their front page fails.
	SkipTrial bool `json:"skip_trial,omitempty"`
}

// ScaleRequest changes the number of workers per node: "4", "+1", "-1" or "max".
type ScaleRequest struct {
	Workers string `json:"workers"`
}

// RollbackRequest restores an earlier release. 0 means the last release that served before the current one.
type RollbackRequest struct {
	Release uint64 `json:"release"`
	// OldSecrets also restores that release's secrets, passwords and address rules.
	OldSecrets bool `json:"old_secrets,omitempty"`
}

// KeptRequest checks which secret variables would keep their values, to detect changes that have no effect.
type KeptRequest struct {
	Values map[string]string `json:"values"`
}

// KeptAnswer lists the variables of a KeptRequest that are unchanged.
type KeptAnswer struct {
	Names []string `json:"names"`
	// Deployed says of other variables whether a deploy last stored that value. It lacks those whose kept releases do not tell.
	Deployed map[string]bool `json:"deployed,omitempty"`
}

// SetRequest changes settings of the cluster by their keys.
type SetRequest struct {
	Values map[string]string `json:"values"`
}

// UpgradeRequest gives the path, on the node's server, of the binary to upgrade to.
type UpgradeRequest struct {
	Path string `json:"path"`
}

// ZeroLease is how long after a ZeroRequest the answer holds. It outlasts an election, because a new number costs a worker's restart.
const ZeroLease = 10 * time.Second

// ZeroRequest asks the leader for the instance number 0 of apps, and gives back that of all other apps.
type ZeroRequest struct {
	Node string          `json:"node"`
	Apps map[string]bool `json:"apps"` // true if the server uses the number already
}

// LeaseRequest asks the leader to renew a server's lease, its permission to run apps that must not run twice.
type LeaseRequest struct {
	Node string `json:"node"`
}

// Applied is the Raft index at which a change was committed.
type Applied struct {
	Index uint64 `json:"index"`
}

func (r StartRequest) note(audit *draft)  { audit.about(r.App.Name) }
func (r ReloadRequest) note(audit *draft) { audit.note("order", string(r.Order)) }
func (r ScaleRequest) note(audit *draft)  { audit.note("workers", r.Workers) }

func (r RollbackRequest) note(audit *draft) {
	if r.Release != 0 {
		audit.note("release", strconv.FormatUint(r.Release, 10))
	}
}

func (r UpgradeRequest) note(audit *draft) { audit.note("path", r.Path) }

func (r SetRequest) note(audit *draft) {
	for key, value := range r.Values {
		if i := strings.LastIndexByte(value, ':'); key == spec.SettingEAB { // ACME account, "key id:secret"
			value = value[:i+1] + spec.Masked
		} else if key == spec.SettingNotify && value != "" {
			value = spec.Masked
		}
		audit.note(key, value)
	}
}

func (r OperatorRequest) note(audit *draft) {
	audit.note("operator", r.Name)
	audit.note("role", r.Role)
	audit.note("project", r.Project)
	audit.note("ttl", time.Duration(r.TTL*float64(time.Second)).String())
}

func (r RecoverRequest) note(audit *draft) {
	audit.note("lost", strings.Join(r.Lost, ","))
	audit.note("dry_run", strconv.FormatBool(r.DryRun))
}

func (a Admission) note(audit *draft) {
	audit.note("node", a.Node)
	audit.note("addr", a.Addr)
}

func (t NewToken) note(audit *draft) { audit.note("id", t.ID) }

// ForgetRequest asks the leader to remove a server that gossip does not know.
type ForgetRequest struct {
	ID string `json:"id"`
}
