package control

import (
	"context"
	"time"

	"meshnode/node/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// setNotifyURL stores the webhook URL as a cluster secret. An empty value removes it, and the placeholder spec.Masked keeps it.
func (c *overview) setNotifyURL(ctx context.Context, value string) (index uint64, err error) {
	state := c.cluster.State()
	switch err := spec.ValidateNotify(value); {
	case err != nil:
		return 0, api.Errorf(api.CodeInvalid, "", "%s", err)
	case value == spec.Masked || value == "" && state.Secrets[spec.NotifySecret].Text == "":
		return state.Index, nil
	case c.keys == nil:
		return 0, api.Errorf(api.CodeInvalid, "start the servers with a cluster key",
			"the URL is sealed with that key, and this node runs with -insecure")
	}
	// Cluster secrets need the log format that added sites. If a secret exists, that format is already in use.
	if old := (&appController{base: c.base, view: c}).listOutdated(ctx, fsm.VersionOfSites); len(state.Secrets) == 0 && len(old) > 0 {
		return 0, api.Errorf(api.CodeConflict, "upgrade that server first",
			"the server %s runs an older version of meshnode, or does not answer", old[0])
	}
	secret := fsm.Secret{Name: spec.NotifySecret, PrevModified: fsm.Any, Time: time.Now().Unix()}
	if value != "" {
		secret.Text = c.keys.SealShared(spec.NotifySecret, value)
	}
	defer c.opts.Insights.Events.Alert()
	return c.cluster.Propose(ctx, fsm.Command{Secret: &secret})
}
