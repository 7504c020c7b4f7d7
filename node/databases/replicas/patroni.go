package replicas

import (
	"context"
	"net/http"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Instance is what a Patroni says of its own PostgreSQL.
type Instance struct {
	State         string `json:"state"`
	Role          string `json:"role"`
	Timeline      int    `json:"timeline"`
	IsSynchronous bool   `json:"sync_standby"`
	IsPaused      bool   `json:"pause"`
	NeedsRestart  bool   `json:"pending_restart"`
	WAL           struct {
		Received uint64 `json:"received_location"`
		Replayed uint64 `json:"replayed_location"`
	} `json:"xlog"`
}

// Values of Instance.State.
const (
	Running = "running"
	Copying = "creating replica"
)

// IsPrimary knows the words of Patroni 3 and 4.
func (in Instance) IsPrimary() bool { return in.Role == "master" || in.Role == "primary" }

// Inspect asks a member's Patroni.
func (c *Client) Inspect(ctx context.Context, m api.ReplicaMember) (in Instance, err error) {
	err = c.call(ctx, http.MethodGet, c.formatURL(m, spec.PatroniPort, "/patroni"), nil, &in)
	return in, err
}

// RunsPrimary reports whether a member answers as the running primary.
func (c *Client) RunsPrimary(ctx context.Context, m api.ReplicaMember) bool {
	in, _ := c.Inspect(ctx, m)
	return in.State == Running && in.IsPrimary()
}

// FindReceived returns how far the best of the other members has received the WAL, or 0.
func (c *Client) FindReceived(ctx context.Context, members []api.ReplicaMember) (position uint64) {
	for _, m := range members {
		if m != c.self {
			in, _ := c.Inspect(ctx, m)
			position = max(position, in.WAL.Received)
		}
	}
	return position
}

// SwitchOver waits for the change. Patroni refuses unless from is the primary, and to is a synchronous standby.
func (c *Client) SwitchOver(ctx context.Context, from, to api.ReplicaMember) error {
	body := map[string]string{"leader": from.Name, "candidate": to.Name}
	return c.call(ctx, http.MethodPost, c.formatURL(from, spec.PatroniPort, "/switchover"), body, nil)
}

// CopyAgain has this standby replace its data with the primary's. Patroni refuses on the primary, and if there is none.
func (c *Client) CopyAgain(ctx context.Context) error {
	return c.call(ctx, http.MethodPost, c.formatURL(c.self, spec.PatroniPort, "/reinitialize"), map[string]bool{"force": false}, nil)
}

// SetParameter changes a setting of all members. It may need their restart.
func (c *Client) SetParameter(ctx context.Context, name string, value any) error {
	body := map[string]any{"postgresql": map[string]any{"parameters": map[string]any{name: value}}}
	return c.call(ctx, http.MethodPatch, c.formatURL(c.self, spec.PatroniPort, "/config"), body, nil)
}

// Restart restarts a member's PostgreSQL, which keeps its role.
func (c *Client) Restart(ctx context.Context, m api.ReplicaMember) error {
	return c.call(ctx, http.MethodPost, c.formatURL(m, spec.PatroniPort, "/restart"), struct{}{}, nil)
}
