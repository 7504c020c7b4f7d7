package control

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// handleForceLeave removes a failed or unseen (known only to Raft) server as if it had left. It stays out if it returns.
func (c *overview) handleForceLeave(ctx context.Context, r api.Request, _ api.None) (api.None, error) {
	node := r.Param("node")
	if err := c.cluster.WithLeader(ctx, func() error {
		if !c.cluster.Store.Status().Quorum {
			return store.ErrNoLeader
		}
		return nil
	}); err != nil {
		return api.None{}, err
	}
	for _, s := range c.listUnseenServers() {
		if cluster.ServerName(s.ID) == node {
			err := c.removeUnseenServer(ctx, s)
			if err != nil {
				return api.None{}, err
			}
			return api.None{}, c.keepOut(ctx, s.ID)
		}
	}
	m, ok := c.cluster.Members()[node]
	switch {
	case !ok && c.cluster.State().NeedsServer(node):
		return api.None{}, c.keepOut(ctx, cluster.ForgottenID(node))
	case !ok:
		return api.None{}, api.Errorf(api.CodeNotFound, "see: meshnode members", "there is no server %q", node)
	case m.Status == mesh.Failed, m.Status == mesh.Left:
		err := c.cluster.Gossip.Dismiss(node)
		if err != nil || m.IsTemporary() {
			return api.None{}, err
		}
		return api.None{}, c.keepOut(ctx, m.ID)
	}
	return api.None{}, api.Errorf(api.CodeConflict, "run `meshnode leave` there, or stop it first", "%s is up (%s)", node, m.Status)
}

// keepOut gives a server's identity up, as recover does. It first waits briefly for the leader to take its vote.
func (c *overview) keepOut(ctx context.Context, id string) error {
	for deadline := time.Now().Add(3 * time.Second); c.cluster.Store.IsServer(id) && time.Now().Before(deadline); {
		<-time.After(20 * time.Millisecond)
	}
	_, err := c.cluster.Propose(context.WithoutCancel(ctx), fsm.Command{Lose: &fsm.Lose{Servers: []string{id}}})
	return err
}

func (c *overview) handleSetSettings(ctx context.Context, _ api.Request, in api.SetRequest) (api.Change, error) {
	if err := c.checkFloatingAddresses(in.Values[spec.SettingAddress]); err != nil {
		return api.Change{}, err
	}
	if err := c.checkIsolation(in.Values[spec.SettingIsolation]); err != nil {
		return api.Change{}, err
	}
	values := make(map[string]string)
	for key, value := range in.Values {
		if strings.HasPrefix(key, spec.DrainPrefix) {
			return api.Change{}, api.Errorf(api.CodeInvalid, "use: meshnode drain", "there is no setting %q", key)
		}
		if key == spec.SettingNotify {
			continue
		}
		var err error
		if values[key], err = c.splitSetting(ctx, key, value); err != nil {
			return api.Change{}, err
		}
	}
	if target, given := in.Values[spec.SettingNotify]; given {
		if index, err := c.setNotifyURL(ctx, target); err != nil || len(values) == 0 {
			return api.Change{Index: index}, err
		}
	}
	index, err := c.cluster.Propose(ctx, fsm.Command{Set: &fsm.Set{Values: values}})
	return api.Change{Index: index}, err
}

// checkIsolation refuses to enable isolation (one user per project) if an app that runs in place, without a deployed bundle, would change
// its user. Such an app may keep files anywhere, so their ownership cannot be transferred. Connect marks an external program.
func (c *overview) checkIsolation(value string) error {
	if value != spec.IsolationOn || c.cluster.State().Setting(spec.SettingIsolation) == value {
		return nil
	}
	var names []string
	for name, app := range c.cluster.State().Apps.All() {
		if app.Bundle.IsZero() && app.RunsAsNode() {
			names = append(names, name)
		}
	}
	if slices.Sort(names); len(names) == 0 {
		return nil
	}
	currentUser := cmp.Or(api.Caller{UID: os.Geteuid()}.Named().User, strconv.Itoa(os.Geteuid()))
	return api.Errorf(api.CodeConflict, "deploy each, or name its user: in its app file, or by start with -replace -user "+currentUser,
		"with a new user, apps that were not deployed could lose access to their files: %s", strings.Join(names, ", "))
}

// checkFloatingAddresses rejects a server's own address, which another server would take over during a reboot.
func (c *overview) checkFloatingAddresses(value string) error {
	addrs, _ := spec.ParseFloatingAddresses(value) // an invalid value is rejected later, by Propose
	for _, a := range addrs {
		for name, m := range c.cluster.Members() {
			if addr, err := netip.ParseAddrPort(m.Addr); err == nil && addr.Addr() == a.IP && m.Status != mesh.Left {
				return api.Errorf(api.CodeInvalid, "choose a free address in the servers' network",
					"%s: %s is the address of the server %s", spec.SettingAddress, a.IP, name)
			}
		}
	}
	return nil
}

func effectiveSettings(c *spec.Cluster) map[string]string {
	out := make(map[string]string)
	for _, key := range spec.SettingKeys() {
		out[key] = c.Setting(key)
	}
	if c.Secrets[spec.SettingBackupBucket].Text != "" {
		out[spec.SettingBackupBucket] = spec.Masked
	}
	if c.Secrets[spec.NotifySecret].Text != "" {
		out[spec.SettingNotify] = spec.Masked
	}
	return out
}
