package api

import (
	"context"
	"net"
	"slices"
	"strconv"

	"meshnode/store/spec"
)

// Access is who is at the other end, who of them counts, and what is kept of what they change.
type Access struct {
	// Caller says who is at the other end of a connection; nil = nobody knows, and then only servers get an answer.
	Caller func(net.Conn) Caller
	// Known returns an error for an operator's certificate that counts no more; nil = none does.
	Known func(ctx context.Context, c Caller) error
	// Record keeps an entry of the audit log; nil = nothing is kept. What cannot be kept is for it to tell: the change has been made.
	Record func(AuditEntry)
	// PreviewFilters are the operations of RolePreviews.
	PreviewFilters []Filter
}

// permit refuses a request that its caller may not make.
func (a Access) permit(ctx context.Context, route Route) error {
	c := CallerOf(ctx)
	switch c.Via {
	case ViaSocket:
		return nil
	case ViaRemote:
	default:
		return Errorf(CodeForbidden, "", "the caller is not identified")
	}
	if a.Known == nil {
		return Errorf(CodeForbidden, "", "this node knows no operators")
	}
	if err := a.Known(ctx, c); err != nil {
		return err
	}
	if _, isFiltered := a.findFilter(c, route); isFiltered {
		return nil
	}
	if spec.IsLimitedRole(c.Role) {
		return permitLimited(c, route)
	}
	if route.role == RoleHosts {
		route.role = RoleAdmin
	}
	switch {
	case c.Role != RoleViewer && c.Role != RoleAdmin:
		return Errorf(CodeForbidden, "", "the role %s of %s is unknown to this node", strconv.Quote(clip(c.Role)), c.Certificate)
	case route.role == RoleViewer, route.role == RoleAdmin && c.Role == RoleAdmin:
		return nil
	case route.role == RoleAdmin:
		return Errorf(CodeForbidden, "ask somebody with the role admin, or do it on one of the servers", "%s has the role viewer, which may not do this", c.Certificate)
	}
	return Errorf(CodeForbidden, "do it on one of the servers, as root or as the node's user", "this cannot be done remotely")
}

// limitedOperations returns the patterns of the operations that a limited role may use besides its own.
func limitedOperations(role string) []string {
	common := []string{OpWhoAmI.pattern, OpIdentify.pattern, OpReportRefusal.pattern}
	if role == RoleHosts {
		return append(common, OpHosts.pattern)
	}
	return common
}

// permitLimited admits a limited role to an operation. The handler must keep it within Caller.Project.
func permitLimited(c Caller, route Route) error {
	if route.role == c.Role || slices.Contains(limitedOperations(c.Role), route.pattern) {
		return nil
	}
	return c.Refuse("do this")
}

func (a Access) findFilter(c Caller, route Route) (Filter, bool) {
	i := slices.IndexFunc(a.PreviewFilters, func(f Filter) bool { return f.pattern == route.pattern })
	if i < 0 || c.Role != RolePreviews {
		return Filter{}, false
	}
	return a.PreviewFilters[i], true
}

// Refuse returns the error for something that the caller's limited role does not allow.
func (c Caller) Refuse(what string) error {
	remedy := "ask an admin"
	if c.Role == RolePreviews {
		remedy = "it may run deploy -preview NAME, preview list and delete, and list, logs and reload for a preview's apps"
	}
	return Errorf(CodeForbidden, remedy, "%s is limited to the %s of %s, and may not %s", c.Certificate, c.Role, c.Project, what)
}
