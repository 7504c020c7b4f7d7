package api

import (
	"context"
	"slices"

	"meshnode/node/portable/api/feature"
)

// TooOldError refuses a server from before feature.OldestVersion.
func TooOldError(server string) error {
	return Errorf(CodeOutdated, "upgrade all servers to "+feature.OldestVersion+" first, with that version's: meshnode server upgrade",
		"%s runs a version of meshnode that is too old for this one", server)
}

// CheckVersion refuses a node from before feature.OldestVersion. Nodes tell clients no level of their own, so it tries an operation that
// came with that version. Other errors are left to the command that follows.
func (c *Client) CheckVersion(ctx context.Context) error {
	_, err := Ask(ctx, c, OpMatchProduction, ProductionQuery{})
	if CodeOf(err) == CodeNotFound {
		return TooOldError("the server")
	}
	return nil
}

// CheckClusterVersion is CheckVersion for all servers. The level of a server that is down may be unknown, so then only the node counts.
func (c *Client) CheckClusterVersion(ctx context.Context) error {
	err := c.CheckVersion(ctx)
	if err != nil {
		return err
	}
	status, err := Ask(ctx, c, OpStatus, None{})
	if err != nil {
		return err
	}
	identity, err := Ask(ctx, c, OpIdentify, None{})
	if err != nil {
		return err
	}
	if !areAllUp(status.Members, identity.Servers) {
		return nil
	}
	projects, err := Ask(ctx, c, OpProjects, None{})
	if err != nil {
		return err
	}
	if projects.Level < feature.Oldest {
		return TooOldError("another server")
	}
	return nil
}

// areAllUp also looks at the permanent servers, because gossip forgets one that has been down for long.
func areAllUp(members []MemberStatus, servers map[string]string) bool {
	for name := range servers {
		if !slices.ContainsFunc(members, func(m MemberStatus) bool { return m.Node == name }) {
			return false
		}
	}
	return !slices.ContainsFunc(members, func(m MemberStatus) bool { return m.Status != "alive" })
}
