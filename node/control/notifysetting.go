package control

import (
	"context"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// setNotifyURL stores the webhook URL as a cluster secret. An empty value removes it, and the placeholder spec.Masked keeps it.
func (c *overview) setNotifyURL(ctx context.Context, value string) (index uint64, err error) {
	state := c.cluster.State()
	switch err := spec.ValidateNotify(value); {
	case err != nil:
		return 0, api.Errorf(api.CodeInvalid, "", "%s", err)
	case value == spec.Masked || (value == "" && state.Secrets[spec.NotifySecret].Text == ""):
		return state.Index, nil
	case c.keys == nil:
		return 0, api.Errorf(api.CodeInvalid, "start the servers with a cluster key",
			"the URL is sealed with that key, and this node runs with -insecure")
	}
	secret := fsm.Secret{Name: spec.NotifySecret, PrevModified: fsm.Any, Time: time.Now().Unix()}
	if value != "" {
		secret.Text = c.keys.SealShared(spec.NotifySecret, value)
	}
	defer c.insights.Events.Alert()
	return c.cluster.Propose(ctx, fsm.Command{Secret: &secret})
}
