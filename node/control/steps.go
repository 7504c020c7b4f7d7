package control

import (
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// untriedStepNotes warns about steps (one-time deploy tasks) that have never finished, and so count as ordinary apps if they run long.
func untriedStepNotes(d spec.Deployment) (notes []string) {
	for _, item := range d.Items {
		if item.Role == spec.RoleUntriedStep && item.Want != nil && item.Want.Placement.Total != 1 {
			notes = append(notes, item.App+" runs on every server, and counts as an ordinary app if it has not ended after a minute: "+
				"later apps then start. For a migration, set total: 1")
		}
	}
	return notes
}

// checkStageSecrets rejects a step in a stage (a copy of a project) that uses a production secret: it could migrate production data.
func (c *appController) checkStageSecrets(d spec.Deployment, state *spec.Cluster) error {
	for _, item := range d.Items {
		if item.Want == nil || item.Role == spec.RoleIdleStep || !item.Want.IsStaged() || !item.Want.LooksLikeStep() {
			continue
		}
		for other := range state.Apps.Pointers() {
			if other.IsStaged() {
				continue
			}
			if names := c.keys.CommonSecrets(*item.Want, *other); len(names) > 0 {
				return api.Errorf(api.CodeConflict, "give the stage its own with -secret-env, or allow it with -same-secrets",
					"%s would run with the same %s as %s in production, so nothing was changed", item.App, strings.Join(names, ", "),
					other.Name)
			}
		}
	}
	return nil
}
