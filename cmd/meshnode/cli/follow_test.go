package cli

import (
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestOutcomesOfAProjectRollback(t *testing.T) {
	const failed, skipped = string(spec.Failed), string(spec.Skipped)
	for _, c := range []struct {
		state  string
		item   api.DeploymentItem
		code   int
		output string
	}{
		{api.DeploymentHeld, api.DeploymentItem{State: string(spec.Running)}, exitDone, `"outcome": "held"`},
		{string(spec.Done), api.DeploymentItem{State: string(spec.Done)}, exitDone, `"outcome": "done"`},
		{failed, api.DeploymentItem{State: skipped, Why: "db failed"}, exitRefused, "left as it is, because db failed"},
		{failed, api.DeploymentItem{State: skipped, Why: api.CancelReason}, exitDone, `"outcome": "unchanged"`},
		{failed, api.DeploymentItem{State: failed, Why: api.CancelReason}, exitFailed, "web: keeps release 3"},
		{failed, api.DeploymentItem{State: failed, Node: "b", Why: "exit 1"}, exitFailed, "does not run (b: exit 1)"},
		{failed, api.DeploymentItem{State: string(spec.RolledBack), Why: "slow"}, exitRefused, "as before the deployment (slow)"},
	} {
		c.item.App, c.item.Release = "web", 3
		status := api.Status{Apps: []api.AppStatus{{App: "web", Membership: api.Membership{Project: "web"}}}}
		term := mockTerm(t, always(api.OpStatus, status), always(api.OpProgress, allReady()),
			always(api.OpRollbackProject, api.Deployment{ID: 9, Notes: []string{"no step runs"}}),
			always(api.OpDeployment, api.Deployment{ID: 9, State: c.state, Apps: []api.DeploymentItem{c.item}}))
		term.check(t, "rollback web -force -json -wait 30s", c.code, c.output)
	}
}
