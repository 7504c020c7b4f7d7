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
	"meshnode/mesh/mux"
	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/store"
	"meshnode/store/fsm"
)

// stepLimit is how long a node may take for one step of a rotation; there are four rounds in all.
const stepLimit = 5 * time.Second

// keyState tells how far this node is with a new key.
func (j *Joiner) keyState(context.Context, api.Request, api.None) (api.KeyState, error) {
	if j.Keys == nil {
		return api.KeyState{}, errNoKeyToRotate()
	}
	return j.Keys.state(j.Cluster.Node), nil
}

// stepKey takes this node one step on, unless it has come so far already.
func (j *Joiner) stepKey(_ context.Context, _ api.Request, s api.KeyStep) (api.None, error) {
	if j.Keys == nil {
		return api.None{}, errNoKeyToRotate()
	}
	err := j.Keys.step(s)
	if err != nil {
		j.log.Warn("a step to a new cluster key was not made", "what", s.Step, "err", err)
		return api.None{}, err
	}
	j.log.Info("a step to a new cluster key", "what", s.Step)
	return api.None{}, nil
}

func errNoKeyToRotate() error {
	return api.Errorf(api.CodeInvalid, "", "this cluster runs with -insecure and has no key")
}

// rotateKey puts a new key in the place of the cluster's. The leader does it, so that there is one at a time.
func (j *Joiner) rotateKey(ctx context.Context, r api.Request, in api.RotateRequest) (out api.Rotation, err error) {
	err = j.Cluster.Led(ctx, func() (err error) {
		if out, err = j.leadRotation(ctx, r, in); api.CodeOf(err) != api.CodeNotLeader {
			return err
		}
		m, ok := j.Cluster.ByID(j.Cluster.Store.Status().LeaderID)
		if !ok {
			return store.ErrNoLeader
		}
		out, err = api.Ask(ctx, j.Cluster.Client(m), api.OpLeadRotation, api.RotateRequest{Force: in.Force})
		return err
	})
	return out, err
}

// leadRotation is rotateKey on the leader; CodeNotLeader otherwise.
func (j *Joiner) leadRotation(ctx context.Context, _ api.Request, in api.RotateRequest) (api.Rotation, error) {
	switch {
	case j.Keys == nil:
		return api.Rotation{}, errNoKeyToRotate()
	case j.Cluster.Store.Status().State != "leader":
		return api.Rotation{}, api.Errorf(api.CodeNotLeader, "", "this server is not the leader")
	case !j.rotating.TryLock():
		return api.Rotation{}, api.Errorf(api.CodeConflict, "wait for its end", "the cluster key is being replaced already")
	}
	defer j.rotating.Unlock()
	if err := j.Cluster.OneRelease(); err != nil {
		return api.Rotation{}, err
	}
	r := &rotation{j: j}
	if err := r.find(in.Force); err != nil {
		return api.Rotation{}, err
	}
	return r.run(ctx)
}

// rotation takes all servers from one key to the next.
type rotation struct {
	j     *Joiner
	names []string      // of the servers that take part, sorted
	peers []mesh.Member // those without this node
	left  []string
}

// find lists who takes part: every server of the configuration and every living member.
func (r *rotation) find(force bool) error {
	r.peers = r.j.Cluster.Others()
	up := map[string]bool{r.j.ID: true}
	r.names = []string{r.j.Cluster.Node}
	for _, m := range r.peers {
		up[m.ID] = true
		r.names = append(r.names, m.Name)
	}
	slices.Sort(r.names)
	for _, s := range r.j.Cluster.PermanentServers() {
		if !up[s.ID] {
			r.left = append(r.left, r.nameOf(s))
		}
	}
	slices.Sort(r.left)
	if len(r.left) > 0 && !force {
		return api.Errorf(api.CodeConflict, "bring them back, or leave them out with -force: they must then be admitted again",
			"the cluster key is not replaced while servers are down: %s", strings.Join(r.left, ", "))
	}
	return nil
}

func (r *rotation) nameOf(s store.Server) string {
	if m, ok := r.j.Cluster.ByID(s.ID); ok {
		return m.Name
	}
	return s.ID
}

// run makes the steps, each on all before the next on any.
func (r *rotation) run(ctx context.Context) (api.Rotation, error) {
	states, err := everywhere(ctx, r,
		func(ctx context.Context) (api.KeyState, error) { return r.j.keyState(ctx, api.Request{}, api.None{}) },
		func(ctx context.Context, c *api.Client) (api.KeyState, error) {
			return api.Ask(ctx, c, api.OpKeyState, api.None{})
		})
	if err != nil {
		return api.Rotation{}, stopped("ask", err)
	}
	key, replace, err := chooseKey(states, r.j.Keys)
	if err != nil {
		return api.Rotation{}, err
	}
	fingerprint := printOf(key)
	own, _ := r.j.Keys.keys()
	former := append(r.j.Keys.others(), own) // with what they are now: the old one is forgotten on the way
	r.j.log.Info("replacing the cluster key", "count", len(r.names))
	for _, step := range []api.KeyStep{
		{Step: api.KeyInstall, Key: fingerprint, Text: key.String(), Replace: replace},
		{Step: api.KeyUse, Key: fingerprint},
		{Step: api.KeyRemove, Key: fingerprint},
	} {
		if name := r.newcomer(); name != "" {
			return api.Rotation{}, api.Errorf(api.CodeConflict, "repeat it: it goes on from where it is", "%s came while the cluster key was being replaced", name)
		}
		if step.Step == api.KeyRemove {
			err = r.j.reseal(ctx, former, key)
		}
		if err == nil {
			_, err = everywhere(ctx, r,
				func(ctx context.Context) (api.None, error) { return r.j.stepKey(ctx, api.Request{}, step) },
				func(ctx context.Context, c *api.Client) (api.None, error) {
					return api.Ask(ctx, c, api.OpStepKey, step)
				})
		}
		if err != nil {
			return api.Rotation{}, stopped(step.Step, err)
		}
	}
	// What was sealed by somebody who did not use the new key yet, and came late.
	if err := r.j.reseal(ctx, former, key); err != nil {
		r.j.log.Warn("secret variables and certificates may be sealed with the former cluster key; give them anew", "err", err)
	}
	out := api.Rotation{Key: fingerprint, Nodes: r.names, Left: r.left, Operators: r.j.revokeOperators(ctx)}
	r.j.Door.revokeTokens(ctx)
	r.j.log.Info("the cluster key is replaced", "count", len(r.names))
	return out, nil
}

// reseal has all secret variables and secrets of the configuration sealed with another key.
func (j *Joiner) reseal(ctx context.Context, from []mux.Key, to mux.Key) error {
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
		for _, values := range portions(resealed(c, app, from, to)) {
			if _, err := j.Cluster.Propose(ctx, fsm.Command{Reseal: &fsm.Reseal{App: app, Values: values}}); err != nil && api.CodeOf(err) != api.CodeNotFound {
				return fmt.Errorf("seal the secret variables of %s: %w", app, err)
			}
		}
	}
	for _, values := range portions(resealedShared(c, from, to)) {
		if _, err := j.Cluster.Propose(ctx, fsm.Command{Reseal: &fsm.Reseal{Secrets: true, Values: values}}); err != nil {
			return fmt.Errorf("seal the certificates: %w", err)
		}
	}
	return nil
}

// portions divides texts into as many as one command holds: those of an app and of all its former releases can be more. Two texts of the largest app
// always fit.
func portions(values map[string]string) (out []map[string]string) {
	const most, around = fsm.MaxCommandBytes * 3 / 4, 16
	size := most
	for _, from := range slices.Sorted(maps.Keys(values)) {
		more := len(from) + len(values[from]) + around
		if size+more > most {
			out, size = append(out, make(map[string]string)), 0
		}
		out[len(out)-1][from], size = values[from], size+more
	}
	return out
}

// revokeOperators forgets all operators, whose certificates nobody takes any more, and names them.
func (j *Joiner) revokeOperators(ctx context.Context) []string {
	names := slices.Sorted(maps.Keys(j.Cluster.Store.State().Operators))
	for _, name := range names {
		if _, err := j.Cluster.Propose(ctx, fsm.Command{Operator: &fsm.Operator{Name: name}}); err != nil {
			j.log.Warn("an operator of the former cluster key is still listed", "what", name, "err", err)
		}
	}
	return names
}

// stopped says how far it has come.
func stopped(step string, err error) error {
	return api.Errorf(api.CodeConflict, "all servers reach each other as before; repeat it: it goes on from where it is",
		"the cluster key is not replaced, it stopped at the step %q: %s", step, strings.ReplaceAll(err.Error(), "\n", "; "))
}

// newcomer names a living member that does not take part.
func (r *rotation) newcomer() string {
	for _, m := range r.j.Cluster.Others() {
		if !slices.Contains(r.names, m.Name) {
			return m.Name
		}
	}
	return ""
}

// everywhere asks all that take part at once. It fails if one does.
func everywhere[T any](ctx context.Context, r *rotation, here func(context.Context) (T, error), there func(context.Context, *api.Client) (T, error)) ([]T, error) {
	ctx, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	var out []T
	var errs []error
	for _, a := range cluster.Ask(ctx, r.j.Cluster, r.peers, here, there) {
		if a.Err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", a.Node, a.Err))
		}
		out = append(out, a.Value)
	}
	return out, errors.Join(errs...)
}

// chooseKey goes on with the new key that was begun with, as far as this node has it, or makes one. replace says that another one, which nobody uses,
// may be installed somewhere.
func chooseKey(states []api.KeyState, own *Keyring) (key mux.Key, replace bool, err error) {
	used, begun := map[string]bool{}, false
	for _, s := range states {
		begun = begun || s.Other != ""
		if s.Using {
			used[s.Key] = true
		}
	}
	use, also := own.keys()
	for _, k := range append(also, use) {
		if used[printOf(k)] && len(used) == 1 {
			return k, false, nil // all have it by then
		}
	}
	if len(used) > 0 {
		return mux.Key{}, false, api.Errorf(api.CodeFailed, "look at cluster.key and cluster.key.next of all servers", "%d new keys are in use, and not the one that is known here", len(used))
	}
	if len(also) > 0 {
		return also[0], true, nil
	}
	k, err := mux.NewKey()
	return k, begun, err
}
