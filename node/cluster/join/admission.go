package join

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh/admit"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// admitTimeout limits a whole admission, across all nodes.
const admitTimeout = 8 * time.Second

// AdmissionDesk gives the cluster key to new servers. A server either presents a join token or displays a code that an operator enters.
type AdmissionDesk struct {
	cluster      *cluster.View
	keys         *Keyring // nil with -insecure
	joinAddr     string
	log          hclog.Logger
	incrCounter  func(metric []string)
	server       *admit.Desk   // talks to waiting servers; redeems their tokens and sends them the key
	codeLimiter  admit.Tries   // limits wrong codes entered on this server
	tokenLimiter admit.TriesBy // limits wrong tokens per source address
}

func (j *Joiner) newAdmissionDesk() *AdmissionDesk {
	d := &AdmissionDesk{cluster: j.Cluster, keys: j.Keys, joinAddr: j.Addr, log: j.log, incrCounter: j.incrCounter}
	d.server = admit.NewDesk(j.Keys.Text, d.redeem)
	return d
}

func (d *AdmissionDesk) apiRoutes() []api.Route {
	return []api.Route{api.OpAdmissions.Handle(d.listAllAdmissions), api.OpAdmit.Handle(d.admitByCode), api.OpTokens.Handle(d.tokens),
		api.OpCreateToken.Handle(d.createToken), api.OpRevokeToken.Handle(d.revokeToken)}
}

// Serve accepts admission requests on l until ctx ends.
func (d *AdmissionDesk) Serve(ctx context.Context, l net.Listener) { d.server.Serve(ctx, l) }

// Stats returns this node's admission counters.
func (d *AdmissionDesk) Stats() admit.Stats { return d.server.Stats() }

// ErrRotating returns the error for operations that cannot run during a cluster key rotation.
func ErrRotating() *api.Error {
	return api.Errorf(api.CodeConflict, "try again; if that lasts, finish it with: meshnode key rotate",
		"the cluster key is being replaced")
}

func (d *AdmissionDesk) listLocalAdmissions(context.Context, api.Request, api.None) ([]api.Admission, error) {
	var out []api.Admission
	for _, w := range d.server.Waiting() {
		out = append(out, d.toAdmission(w))
	}
	return out, nil
}

func (d *AdmissionDesk) toAdmission(w admit.Waiting) api.Admission {
	return api.Admission{Node: w.Name, ID: w.ID, Addr: w.Addr.String(), Version: w.Release, Since: w.Since.UTC(), Via: d.cluster.Node}
}

func (d *AdmissionDesk) listAllAdmissions(ctx context.Context, r api.Request, _ api.None) ([]api.Admission, error) {
	ctx, cancel := context.WithTimeout(ctx, d.cluster.PeerTimeout())
	defer cancel()
	local := func(ctx context.Context) ([]api.Admission, error) { return d.listLocalAdmissions(ctx, r, api.None{}) }
	remote := func(ctx context.Context, c *api.Client) ([]api.Admission, error) {
		return api.Ask(ctx, c, api.OpLocalAdmissions, api.None{})
	}
	var out []api.Admission
	for _, resp := range cluster.FanOut(ctx, d.cluster, d.cluster.LivePeers(), local, remote) {
		if resp.Err != nil {
			d.log.Debug("cannot list the servers awaiting admission at a member", "peer", resp.Node, "err", resp.Err)
		}
		out = append(out, resp.Value...)
	}
	slices.SortStableFunc(out, func(a, b api.Admission) int { return a.Since.Compare(b.Since) })
	return out, nil
}

// admitLocally admits the server waiting at this node with the given code, or fails with CodeNotFound. The key must be settled (not being
// rotated). order.By is the node at which the code was entered, and remember records how the server was admitted.
func (d *AdmissionDesk) admitLocally(ctx context.Context, _ api.Request, order api.AdmitOrder) (api.Admission, error) {
	code, err := admit.ParseCode(order.Code)
	if err != nil {
		return api.Admission{}, api.Errorf(api.CodeInvalid, "copy it from the screen of the waiting server", "%v", err)
	}
	if d.keys != nil {
		if _, ok := d.keys.Settled(); !ok {
			return api.Admission{}, ErrRotating()
		}
	}
	w, err := d.server.Admit(ctx, code)
	switch {
	case errors.Is(err, admit.ErrUnknownCode):
		return api.Admission{}, api.Errorf(api.CodeNotFound, "", "%v", err)
	case errors.Is(err, admit.ErrMistyped):
		d.log.Warn("a server was not admitted: the end of its code was typed wrong", "peer", w.Name, "addr", w.Addr, "what", order.By)
		return api.Admission{}, api.Errorf(api.CodeInvalid, "it shows another one now: type that",
			"the last six letters of the code are not what %s shows", w.Name)
	case err != nil:
		d.log.Warn("a server was not admitted", "peer", w.Name, "addr", w.Addr, "what", order.By, "err", err)
		return api.Admission{}, api.Errorf(api.CodeFailed, "see that server's output; it retries automatically",
			"%s was not admitted: %v", w.Name, err)
	}
	d.log.Info("admitted a server: it was given the cluster key", "peer", w.Name, "addr", w.Addr, "version", w.Release, "what",
		"asked for on "+order.By)
	d.remember(ctx, w.ID, spec.TrustedByCode)
	return d.toAdmission(w), nil
}

// admitByCode admits the server with the given code at any node. A code that no node knows counts against this node's rate limit.
func (d *AdmissionDesk) admitByCode(ctx context.Context, _ api.Request, in api.AdmitRequest) (api.Admission, error) {
	code, err := admit.ParseCode(in.Code)
	switch {
	case err != nil:
		return api.Admission{}, api.Errorf(api.CodeInvalid, "copy it from the screen of the waiting server", "%q is not a valid code: %v",
			in.Code, err)
	case d.keys == nil:
		return api.Admission{}, api.Errorf(api.CodeInvalid, "start the new server with -insecure too",
			"this cluster runs with -insecure and has no key to give")
	case !d.codeLimiter.Allowed(time.Now()):
		return api.Admission{}, api.Errorf(api.CodeUnavailable, "wait a minute; see who waits with: meshnode admit",
			"too many wrong codes were typed on this server")
	}
	ctx, cancel := context.WithTimeout(ctx, admitTimeout)
	defer cancel()
	responses := d.admitAnywhere(ctx, api.AdmitOrder{Code: code.String(), By: d.cluster.Node})
	var unreachable []string
	var refused error
	for _, resp := range responses {
		switch c := api.CodeOf(resp.Err); {
		case resp.Err == nil:
			return resp.Value, nil
		case c == api.CodeNotFound: // no server waits there
		case c == "":
			unreachable = append(unreachable, resp.Node)
		default:
			refused = resp.Err
		}
	}
	if refused != nil {
		return api.Admission{}, refused
	}
	d.codeLimiter.Wrong(time.Now())
	d.incrCounter(metricWrongCodes)
	d.log.Warn("the admission code matches no waiting server", "count", len(responses))
	msg := "no server that waits shows the code " + code.String()
	if len(unreachable) > 0 {
		msg += " (no answer from " + strings.Join(unreachable, ", ") + ")"
	}
	return api.Admission{}, api.Errorf(api.CodeNotFound, "see who waits with: meshnode admit; the code is on the screen of that server",
		"%s", msg)
}

func (d *AdmissionDesk) admitAnywhere(ctx context.Context, order api.AdmitOrder) []cluster.Response[api.Admission] {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cancelOnSuccess := func(result api.Admission, err error) (api.Admission, error) {
		if err == nil {
			cancel()
		}
		return result, err
	}
	return cluster.FanOut(ctx, d.cluster, d.cluster.LivePeers(),
		func(ctx context.Context) (api.Admission, error) {
			return cancelOnSuccess(d.admitLocally(ctx, api.Request{}, order))
		},
		func(ctx context.Context, c *api.Client) (api.Admission, error) {
			return cancelOnSuccess(api.Ask(ctx, c, api.OpLocalAdmit, order))
		})
}
