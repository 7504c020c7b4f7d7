package control

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// accessController handles the certificates of operators.
type accessController struct {
	cluster *cluster.View
	keys    *join.Keyring
}

func (c *accessController) routes() []api.Route {
	return []api.Route{api.OpWhoAmI.Handle(c.handleWhoAmI),
		api.OpOperators.Handle(c.handleOperators), api.OpCreateOperator.Handle(c.handleCreateOperator),
		api.OpRevokeOperator.Handle(c.handleRevokeOperator),
		api.RefusalRoute(),
		// The kill command signals the process itself. This route exists only to create the audit entry.
		api.OpKill.Handle(func(context.Context, api.Request, api.None) (api.None, error) { return api.None{}, nil })}
}

// checkOperator rejects a revoked or expired operator certificate. A partitioned node decides by its last known configuration.
func (c *accessController) checkOperator(_ context.Context, caller api.Caller) error {
	o, ok := c.cluster.State().Operators[caller.Certificate]
	switch {
	case !ok ||
		o.Serial != caller.Serial ||
		o.Role != caller.Role ||
		o.Project != caller.Project:
		return api.Errorf(api.CodeForbidden, "have another made on one of the servers: meshnode operator create "+caller.Certificate,
			"the certificate of %s was revoked", caller.Certificate)
	case time.Now().Unix() >= o.Expires:
		return api.Errorf(api.CodeForbidden, "have another made on one of the servers: meshnode operator create "+caller.Certificate,
			"the certificate of %s has expired", caller.Certificate)
	}
	return nil
}

func (c *accessController) handleWhoAmI(ctx context.Context, _ api.Request, _ api.None) (api.Caller, error) {
	return api.CallerOf(ctx).Named(), nil
}

func (c *accessController) handleOperators(context.Context, api.Request, api.None) ([]api.Operator, error) {
	var out []api.Operator
	for name, o := range c.cluster.State().Operators {
		if time.Now().Unix() < o.Expires {
			out = append(out, describeOperator(name, o))
		}
	}
	slices.SortFunc(out, func(x, y api.Operator) int { return cmp.Compare(x.Name, y.Name) })
	return out, nil
}

func describeOperator(name string, o spec.Operator) api.Operator {
	return api.Operator{Name: name, Role: o.Role, Project: o.Project, Serial: o.Serial, Created: time.Unix(o.Created, 0).UTC(),
		Expires: time.Unix(o.Expires, 0).UTC()}
}

// handleCreateOperator issues a pass (a client certificate with its private key), which revokes any earlier one of the same name. It fails
// during a rotation of the cluster key. The serial "-" is a placeholder for validation.
func (c *accessController) handleCreateOperator(ctx context.Context, _ api.Request, r api.OperatorRequest) (api.Operator, error) {
	if c.keys == nil {
		return api.Operator{}, api.Errorf(api.CodeInvalid, "use the control socket of a server, over ssh for example",
			"there are no certificates without a cluster key, and this node runs with -insecure")
	}
	if !(r.TTL >= 1 && r.TTL <= spec.MaxOperatorSeconds) {
		return api.Operator{}, api.Errorf(api.CodeInvalid, "", "a certificate can be valid for 1 second to %d days",
			spec.MaxOperatorSeconds/86400)
	}
	now := time.Now()
	o := spec.Operator{Role: r.Role, Project: r.Project, Serial: "-", Created: now.Unix(), Expires: now.Unix() + int64(r.TTL)}
	if err := spec.ValidateOperator(r.Name, o); err != nil {
		return api.Operator{}, api.Errorf(api.CodeInvalid, "", "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	key, ok := c.keys.Settled()
	if !ok {
		return api.Operator{}, join.ErrRotating()
	}
	credentials, identity, err := key.NewPass(r.Name, r.Role, time.Duration(r.TTL)*time.Second, now)
	if err != nil {
		return api.Operator{}, err
	}
	o.Serial = identity.ID
	if _, err := c.cluster.Propose(ctx, fsm.Command{Operator: &fsm.Operator{Name: r.Name, Operator: &o}}); err != nil {
		return api.Operator{}, err
	}
	// Followers learn of a commit with the next log entry. Force one, so that the certificate works on any server at once.
	_ = c.cluster.CatchUp(ctx)
	created := describeOperator(r.Name, o)
	created.Bundle = string(credentials)
	return created, nil
}

func (c *accessController) handleRevokeOperator(ctx context.Context, r api.Request, _ api.None) (api.Change, error) {
	name := r.Param("operator")
	if _, ok := c.cluster.State().Operators[name]; !ok {
		return api.Change{}, api.Errorf(api.CodeNotFound, "see: meshnode operator list", "there is no operator %q", name)
	}
	index, err := c.cluster.Propose(ctx, fsm.Command{Operator: &fsm.Operator{Name: name}})
	return api.Change{Index: index}, err
}
