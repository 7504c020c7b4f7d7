package fsm

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// Reseal puts other texts in the place of sealed values of an app and of its former releases, or of the secrets that the servers share. The values stay what they
// are, and so does the release: no process needs to be replaced.
type Reseal struct {
	App string `json:"app"`
	// Secrets is true for the secrets of the cluster, and then there is no App.
	Secrets bool `json:"secrets,omitempty"`
	// Values are the new texts, by those that they take the place of. One that is nowhere any more is passed over.
	Values map[string]string `json:"values"`
}

func (r *Reseal) validate() error {
	if r.Secrets && r.App != "" {
		return errors.New("want an app, or the secrets of the cluster")
	}
	if err := spec.ValidateName(r.App); err != nil && !r.Secrets {
		return err
	}
	if len(r.Values) == 0 {
		return errors.New("values: none")
	}
	for from, to := range r.Values {
		if !strings.HasPrefix(from, spec.SealedPrefix) || !strings.HasPrefix(to, spec.SealedPrefix) {
			return errors.New("values: one of them is not sealed")
		}
	}
	return nil
}

func reseal(next *spec.Cluster, r *Reseal) (*spec.App, error) {
	if r.Secrets {
		next.Secrets = maps.Clone(next.Secrets)
		for name, s := range next.Secrets {
			if to, ok := r.Values[s.Text]; ok {
				s.Text = to
				next.Secrets[name] = s
			}
		}
		return nil, nil
	}
	pending := r.resealPending(next)
	app, exists := next.Apps.Lookup(r.App)
	if !exists && pending {
		return nil, nil
	}
	if !exists {
		return nil, fmt.Errorf("app %s: %w", r.App, ErrNotFound)
	}
	if past := next.History[r.App]; len(past) > 0 {
		past = slices.Clone(past)
		for i := range past {
			past[i].App = r.applied(past[i].App)
		}
		next.History = maps.Clone(next.History)
		next.History[r.App] = past
	}
	return store(next, r.applied(app)), nil
}

// resealPending changes the versions of the app that open deployments hold, and reports whether there are any.
func (r *Reseal) resealPending(next *spec.Cluster) (found bool) {
	for _, d := range next.Deployments {
		i := d.IndexOf(r.App)
		if i < 0 || d.Items[i].Want == nil {
			continue
		}
		item := &editDeployment(next, d.ID).Items[i]
		if item.Want, found = new(r.applied(*item.Want)), true; item.Before != nil {
			item.Before = new(r.applied(*item.Before))
		}
	}
	return found
}

// applied returns the app with the new texts.
func (r *Reseal) applied(app spec.App) spec.App {
	app.Process.SecretEnv = maps.Clone(app.Process.SecretEnv)
	for name, text := range app.Process.SecretEnv {
		if to, ok := r.Values[text]; ok {
			app.Process.SecretEnv[name] = to
		}
	}
	return app
}
