package join

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store"
	"meshnode/store/fsm"
)

// roundTimeout limits each of the four rounds of a key rotation: query, install, use and remove.
const roundTimeout = 5 * time.Second

func (j *Joiner) handleKeyState(context.Context, api.Request, api.None) (api.KeyState, error) {
	if j.Keys == nil {
		return api.KeyState{}, errNoKeyToRotate()
	}
	return j.Keys.state(j.Cluster.Node), nil
}

// handleKeyStep performs one rotation step on this node. It is idempotent.
func (j *Joiner) handleKeyStep(_ context.Context, _ api.Request, s api.KeyStep) (api.None, error) {
	if j.Keys == nil {
		return api.None{}, errNoKeyToRotate()
	}
	err := j.Keys.step(s)
	if err != nil {
		j.log.Warn("a cluster key rotation step failed", "what", s.Step, "err", err)
		return api.None{}, err
	}
	j.log.Info("cluster key rotation step", "what", s.Step)
	return api.None{}, nil
}

func errNoKeyToRotate() error {
	return api.Errorf(api.CodeInvalid, "", "this cluster runs with -insecure and has no key")
}

// rotateKey replaces the cluster key. The request is forwarded to the leader, so that only one rotation runs at a time.
func (j *Joiner) rotateKey(ctx context.Context, r api.Request, in api.RotateRequest) (out api.Rotation, err error) {
	err = j.Cluster.WithLeader(ctx, func() (err error) {
		if out, err = j.leadRotation(ctx, r, in); api.CodeOf(err) != api.CodeNotLeader {
			return err
		}
		m, ok := j.Cluster.MemberByID(j.Cluster.Store.Status().LeaderID)
		if !ok {
			return store.ErrNoLeader
		}
		out, err = api.Ask(ctx, j.Cluster.Client(m), api.OpLeadRotation, api.RotateRequest{Force: in.Force})
		return err
	})
	return out, err
}

func (j *Joiner) leadRotation(ctx context.Context, _ api.Request, in api.RotateRequest) (api.Rotation, error) {
	switch {
	case j.Keys == nil:
		return api.Rotation{}, errNoKeyToRotate()
	case j.Cluster.Store.Status().State != "leader":
		return api.Rotation{}, api.Errorf(api.CodeNotLeader, "", "this server is not the leader")
	case !j.rotateMu.TryLock():
		return api.Rotation{}, api.Errorf(api.CodeConflict, "wait for its end", "the cluster key is being replaced already")
	}
	defer j.rotateMu.Unlock()
	r := &keyRotation{joiner: j}
	if err := r.findParticipants(in.Force); err != nil {
		return api.Rotation{}, err
	}
	return r.run(ctx)
}

type keyRotation struct {
	joiner  *Joiner
	names   []string      // participating servers, sorted
	peers   []mesh.Member // participants other than this node
	skipped []string      // servers that are down
}

func (r *keyRotation) findParticipants(force bool) error {
	r.peers = r.joiner.Cluster.LivePeers()
	up := map[string]bool{r.joiner.ID: true}
	r.names = []string{r.joiner.Cluster.Node}
	for _, m := range r.peers {
		up[m.ID] = true
		r.names = append(r.names, m.Name)
	}
	slices.Sort(r.names)
	for _, s := range r.joiner.Cluster.PermanentServers() {
		if !up[s.ID] {
			r.skipped = append(r.skipped, r.serverName(s))
		}
	}
	slices.Sort(r.skipped)
	if len(r.skipped) > 0 && !force {
		return api.Errorf(api.CodeConflict, "bring them back, or leave them out with -force: they must then be admitted again",
			"the cluster key is not replaced while servers are down: %s", strings.Join(r.skipped, ", "))
	}
	return nil
}

func (r *keyRotation) serverName(s store.Server) string {
	if m, ok := r.joiner.Cluster.MemberByID(s.ID); ok {
		return m.Name
	}
	return s.ID
}

// run completes each step on all servers before it starts the next. Steps name the key by its fingerprint; Left lists skipped servers.
func (r *keyRotation) run(ctx context.Context) (api.Rotation, error) {
	states, err := callParticipants(ctx, r,
		func(ctx context.Context) (api.KeyState, error) {
			return r.joiner.handleKeyState(ctx, api.Request{}, api.None{})
		},
		func(ctx context.Context, c *api.Client) (api.KeyState, error) {
			return api.Ask(ctx, c, api.OpKeyState, api.None{})
		})
	if err != nil {
		return api.Rotation{}, rotationError("ask", err)
	}
	key, replace, err := chooseKey(states, r.joiner.Keys)
	if err != nil {
		return api.Rotation{}, err
	}
	fingerprint := printOf(key)
	current, _ := r.joiner.Keys.keys()
	oldKeys := append(r.joiner.Keys.others(), current) // capture the keys here, because the last step removes the old one
	r.joiner.log.Info("replacing the cluster key", "count", len(r.names))
	for _, step := range []api.KeyStep{
		{Step: api.KeyInstall, Key: fingerprint, Text: key.String(), Replace: replace},
		{Step: api.KeyUse, Key: fingerprint},
		{Step: api.KeyRemove, Key: fingerprint},
	} {
		if name := r.findNewMember(); name != "" {
			return api.Rotation{}, api.Errorf(api.CodeConflict, "repeat it: it goes on from where it is",
				"%s appeared while the cluster key was being replaced", name)
		}
		if step.Step == api.KeyRemove {
			err = r.joiner.resealSecrets(ctx, oldKeys, key)
		}
		if err == nil {
			_, err = callParticipants(ctx, r,
				func(ctx context.Context) (api.None, error) { return r.joiner.handleKeyStep(ctx, api.Request{}, step) },
				func(ctx context.Context, c *api.Client) (api.None, error) {
					return api.Ask(ctx, c, api.OpStepKey, step)
				})
		}
		if err != nil {
			return api.Rotation{}, rotationError(step.Step, err)
		}
	}
	// Catch values that were encrypted with the old key but committed after the first pass.
	if err := r.joiner.resealSecrets(ctx, oldKeys, key); err != nil {
		r.joiner.log.Warn("secret variables and certificates may be sealed with the former cluster key; give them anew", "err", err)
	}
	out := api.Rotation{Key: fingerprint, Nodes: r.names, Left: r.skipped, Operators: r.joiner.revokeOperators(ctx)}
	r.joiner.Admissions.revokeTokens(ctx)
	r.joiner.log.Info("the cluster key is replaced", "count", len(r.names))
	return out, nil
}

// resealSecrets re-encrypts all cluster secrets and app secrets with newKey, including apps that a deployment has yet to create.
func (j *Joiner) resealSecrets(ctx context.Context, oldKeys []peerport.Key, newKey peerport.Key) error {
	c := j.Cluster.Store.State()
	apps := slices.Collect(c.Apps.Names())
	for _, d := range c.Deployments {
		for _, item := range d.Items {
			if item.Want != nil && !c.Apps.Has(item.App) {
				apps = append(apps, item.App)
			}
		}
	}
	for _, app := range apps {
		for _, values := range splitIntoBatches(resealed(c, app, oldKeys, newKey)) {
			if _, err := j.Cluster.Propose(ctx, fsm.Command{Reseal: &fsm.Reseal{App: app, Values: values}}); err != nil &&
				api.CodeOf(err) != api.CodeNotFound {
				return fmt.Errorf("seal the secret variables of %s: %w", app, err)
			}
		}
	}
	for _, values := range splitIntoBatches(resealedShared(c, oldKeys, newKey)) {
		if _, err := j.Cluster.Propose(ctx, fsm.Command{Reseal: &fsm.Reseal{Secrets: true, Values: values}}); err != nil {
			return fmt.Errorf("seal the certificates: %w", err)
		}
	}
	return nil
}

// splitIntoBatches splits a map of old to new ciphertexts into batches that fit one Raft command, with a margin. One pair always fits.
func splitIntoBatches(values map[string]string) (out []map[string]string) {
	const maxBytes, overhead = fsm.MaxCommandBytes * 3 / 4, 16
	size := maxBytes
	for _, oldText := range slices.Sorted(maps.Keys(values)) {
		entrySize := len(oldText) + len(values[oldText]) + overhead
		if size+entrySize > maxBytes {
			out, size = append(out, make(map[string]string)), 0
		}
		out[len(out)-1][oldText], size = values[oldText], size+entrySize
	}
	return out
}

// revokeOperators removes all operators, because the rotation has invalidated their certificates, and returns their names.
func (j *Joiner) revokeOperators(ctx context.Context) []string {
	names := slices.Sorted(maps.Keys(j.Cluster.Store.State().Operators))
	for _, name := range names {
		if _, err := j.Cluster.Propose(ctx, fsm.Command{Operator: &fsm.Operator{Name: name}}); err != nil {
			j.log.Warn("an operator of the former cluster key is still listed", "what", name, "err", err)
		}
	}
	return names
}

func rotationError(step string, err error) error {
	return api.Errorf(api.CodeConflict, "all servers reach each other as before; repeat it: it goes on from where it is",
		"the cluster key is not replaced, it stopped at the step %q: %s", step, strings.ReplaceAll(err.Error(), "\n", "; "))
}

func (r *keyRotation) findNewMember() string {
	for _, m := range r.joiner.Cluster.LivePeers() {
		if !slices.Contains(r.names, m.Name) {
			return m.Name
		}
	}
	return ""
}

func callParticipants[T any](ctx context.Context, r *keyRotation, local func(context.Context) (T, error),
	remote func(context.Context, *api.Client) (T, error)) ([]T, error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	var out []T
	var errs []error
	for _, resp := range cluster.FanOut(ctx, r.joiner.Cluster, r.peers, local, remote) {
		if resp.Err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", resp.Node, resp.Err))
		}
		out = append(out, resp.Value)
	}
	return out, errors.Join(errs...)
}

// chooseKey returns the new key of an interrupted rotation if this node has it, and otherwise generates one. replace is true if some server
// may have installed a different, unused key. States name keys by fingerprint (printOf): Key signs, Other is only accepted, and Using means
// that Key is already the new one.
func chooseKey(states []api.KeyState, keyring *Keyring) (key peerport.Key, replace bool, err error) {
	used, inProgress := map[string]bool{}, false
	for _, s := range states {
		inProgress = inProgress || s.Other != ""
		if s.Using {
			used[s.Key] = true
		}
	}
	primary, accepted := keyring.keys()
	for _, k := range append(accepted, primary) {
		if used[printOf(k)] && len(used) == 1 {
			return k, false, nil // a key is used only after all servers have installed it
		}
	}
	if len(used) > 0 {
		return peerport.Key{}, false, api.Errorf(api.CodeFailed, "look at cluster.key and cluster.key.next of all servers",
			"%d new keys are in use, and not the one that is known here", len(used))
	}
	if len(accepted) > 0 {
		return accepted[0], true, nil
	}
	k, err := peerport.NewKey()
	return k, inProgress, err
}
