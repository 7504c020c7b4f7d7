package identity

import (
	"context"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// FindSuccessor returns the app that has replaced a stopped app, or "".
func FindSuccessor(app spec.App, all api.Apps) string {
	if !app.Stopped || app.ProjectName() == "" {
		return ""
	}
	last := app
	for range len(all) { // the successor may have been replaced too
		next := all[last.ReplacedBy]
		if !last.Stopped || next.ProjectName() != app.ProjectName() {
			break
		}
		last = next
	}
	if last.Name != app.Name {
		return last.Name
	}
	for _, other := range all {
		if looksReplacedBy(app, other) {
			return other.Name
		}
	}
	return ""
}

// looksReplacedBy infers that an app was renamed to other, for apps that were stored before Saved.ReplacedBy recorded that.
func looksReplacedBy(app, other spec.App) bool {
	isFromOtherDeploy := other.ProjectName() == app.ProjectName() && other.Bundle.Name != app.Bundle.Name
	return isFromOtherDeploy && !other.Stopped && api.OutlineOf(app).SharesAddress(api.OutlineOf(other))
}

// FetchSuccessor returns the successor of an app that has its project's name, or "". That name has two meanings then.
func FetchSuccessor(ctx context.Context, client *api.Client, app spec.App) (string, error) {
	if !app.Stopped || app.ProjectName() != app.Name {
		return "", nil
	}
	all, err := fetchAllApps(ctx, client)
	return FindSuccessor(app, all), err
}
