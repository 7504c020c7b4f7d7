package control

import (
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
