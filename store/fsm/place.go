package fsm

import (
	"fmt"

	"meshnode/store/spec"
)

// Place gives the workers of an app to servers, where the app has a number of them in the whole cluster.
type Place struct {
	App string `json:"app"`
	// PrevModified is the App.Modified that this is based on.
	PrevModified uint64 `json:"prev_modified"`
	// Placed is the number of workers by the name of the server.
	Placed map[string]int `json:"placed"`
}

// Ran notes the last run of a job that is over, for the server that runs it next.
type Ran struct {
	App string   `json:"app"`
	Ran spec.Ran `json:"ran"`
}

func (p *Place) validate() error {
	if err := spec.ValidateName(p.App); err != nil {
		return err
	}
	sum := 0
	for node, k := range p.Placed {
		if node == "" || k < 1 {
			return fmt.Errorf("placed: %d workers on %q", k, node)
		}
		sum += k
	}
	if sum > spec.MaxWorkers {
		return fmt.Errorf("placed: %d workers, at most %d", sum, spec.MaxWorkers)
	}
	return nil
}

func place(next *spec.Cluster, p *Place) (*spec.App, error) {
	app, exists := next.Apps.Lookup(p.App)
	switch {
	case !exists:
		return nil, fmt.Errorf("app %s: %w", p.App, ErrNotFound)
	case app.Modified != p.PrevModified:
		return nil, fmt.Errorf("app %s: %w", p.App, ErrConflict)
	}
	app.Placed = p.Placed
	return store(next, app), nil
}

// ran leaves App.Modified as it is: nobody who changes the app has to look again.
func ran(next *spec.Cluster, r *Ran) (*spec.App, error) {
	app, exists := next.Apps.Lookup(r.App)
	if !exists {
		return nil, fmt.Errorf("app %s: %w", r.App, ErrNotFound)
	}
	app.Ran = r.Ran
	next.Apps = next.Apps.With(r.App, app)
	return &app, nil
}
