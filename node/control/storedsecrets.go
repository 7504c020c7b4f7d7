package control

import (
	"context"
	"maps"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/secrets"
	"meshnode/node/traffic/dataplane/passwords"
	"meshnode/store/spec"
)

// handleUnchangedSecrets lists the secrets whose stored value matches the request, so that clients can detect a no-op change.
func (c *appController) handleUnchangedSecrets(_ context.Context, r api.Request, in api.KeptRequest) (api.KeptAnswer, error) {
	state := c.cluster.State()
	app := state.Apps.Get(r.App)
	answer := api.KeptAnswer{Names: append(c.keys.Kept(app, in.Values), passwords.ListUnchanged(app, in.Values)...)}
	if len(answer.Names) == len(in.Values) {
		return answer, nil
	}

	answer.Deployed = make(map[string]bool)
	for name, value := range c.findDeployedValues(state, app) {
		if given, isAsked := in.Values[name]; isAsked {
			answer.Deployed[name] = given == value
		}
	}
	return answer, nil
}

// findDeployedValues returns, for each variable, the value that a deploy last stored, as far as the app's kept releases tell.
func (c *appController) findDeployedValues(state *spec.Cluster, app spec.App) map[string]string {
	var releases []spec.App
	for _, past := range state.History[app.Name] {
		if past.Refused == "" {
			releases = append(releases, past.App)
		}
	}

	deployed := make(map[string]string)
	var before map[string]string
	for i, release := range append(releases, app) {
		opened, _ := c.keys.Secrets(release) // one that does not open tells nothing
		values := secrets.ParseEnviron(opened)
		maps.Copy(values, release.Env)
		for name, value := range values {
			isFromFile := !slices.Contains(release.Overrides, spec.VariableOverride+name)
			isFromFlag := release.Marks.IsDeploy &&
				value != before[name] &&
				(i > 0 || release.Release == 1)
			if isFromFile || isFromFlag {
				deployed[name] = value
			}
		}
		before = values
	}
	return deployed
}
