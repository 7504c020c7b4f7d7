package servers

import (
	"cmp"
	"context"
	"fmt"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/portable/api"
)

// ListInstallers returns, by node name, a function for each member that sets up a database there.
func (c *Cluster) ListInstallers() (map[string]func(context.Context, dbsetup.Instance) error, error) {
	members, err := c.requireMembers()
	installers := make(map[string]func(context.Context, dbsetup.Instance) error)
	for _, s := range members {
		installers[s.Status.Node] = func(_ context.Context, in dbsetup.Instance) error {
			return s.prefixError(runOnAgent(s, setup.SetUpDatabase, in))
		}
	}
	return installers, err
}

// AwaitHandOver returns once a drained server no longer has the primary of any replicated database.
func AwaitHandOver(ctx context.Context, client *api.Client, node string) error {
	return awaitStatus(ctx, client, func(status api.Status) error {
		for _, state := range status.ListReplications() {
			if state.Has(node) && cmp.Or(state.Primary, node) == node {
				return fmt.Errorf("%s is drained, but no other server has taken over %s; see: meshnode db list", node, state.Name())
			}
		}
		return nil
	})
}
