package fsm

import (
	"fmt"

	"meshnode/store/spec"
)

// Place is the command that assigns workers to servers, for an app with a cluster-wide worker count.
type Place struct {
	App string `json:"app"`
	// PrevModified is the app version (App.Modified) that the proposer read. The command fails if it has changed.
	PrevModified uint64 `json:"prev_modified"`
	// Placed is the number of workers by server name.
	Placed map[string]int `json:"placed"`
}

// RecordRun is the command that stores a job's last finished run, for the server that runs the job next.
type RecordRun struct {
	App string   `json:"app"`
	Ran spec.Ran `json:"ran"`
}

func (p *Place) validate() error {
	if err := spec.ValidateName(p.App); err != nil {
		return err
	}
	sum := 0
	for node, workers := range p.Placed {
		if node == "" || workers < 1 {
			return fmt.Errorf("placed: %d workers on %q", workers, node)
		}
		sum += workers
	}
	if sum > spec.MaxWorkers {
		return fmt.Errorf("placed: %d workers, at most %d", sum, spec.MaxWorkers)
	}
	return nil
}

func applyPlace(next *spec.Cluster, p *Place) (*spec.App, error) {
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

// applyRecordRun leaves App.Modified unchanged, so that concurrent changes to the app do not conflict.
func applyRecordRun(next *spec.Cluster, r *RecordRun) (*spec.App, error) {
	app, exists := next.Apps.Lookup(r.App)
	if !exists {
		return nil, fmt.Errorf("app %s: %w", r.App, ErrNotFound)
	}
	app.Ran = r.Ran
	next.Apps = next.Apps.With(r.App, app)
	return &app, nil
}
