package control

import (
	"context"
	"time"

	"meshnode/node/host/processes/tool"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
)

const versionTimeout = 10 * time.Second

// handleUpgrade has the keeper (the parent process) start the binary at in.Path. This node hands over once the new process is ready.
func (c *Control) handleUpgrade(ctx context.Context, _ api.Request, in api.UpgradeRequest) (api.Upgrade, error) {
	path := in.Path
	// Foreign is the environment without the node's own variables, such as the cluster key.
	version, err := tool.VersionOf(ctx, path, supervisor.Foreign(), versionTimeout)
	if err != nil {
		return api.Upgrade{}, api.Errorf(api.CodeInvalid, "the node goes on as it is", "%s is not a usable meshnode binary: %v", path, err)
	}
	c.log.Info("upgrade asked for", "path", path, "version", version)
	if err := c.keeper.Upgrade(path); err != nil {
		return api.Upgrade{}, api.Errorf(api.CodeConflict, "the node goes on as it is", "cannot upgrade: %v", err)
	}
	return api.Upgrade{Path: path, Version: version, Running: true}, nil
}

// handleUpgradeStatus reports the last upgrade as running until the node has rejoined, because scripts then move on to the next server.
func (c *Control) handleUpgradeStatus(context.Context, api.Request, api.None) (api.Upgrade, error) {
	outcome, err := c.keeper.Outcome()
	if err != nil {
		return api.Upgrade{}, err
	}
	running := outcome.Running || (outcome.Path != "" && !c.joiner.Rejoined())
	return api.Upgrade{Path: outcome.Path, Version: c.cluster.Version, Running: running, Error: outcome.Error}, nil
}
