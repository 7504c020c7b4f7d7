package cli

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestTextsOfADeployment(t *testing.T) {
	live := &api.Progress{Nodes: []api.NodeProgress{{Node: "a", State: api.StateWorking, Want: 4, Ready: 1, Ended: 1},
		{Node: "b", State: api.StateWaiting, Want: 4, Ready: 4}, {Node: "c", State: api.StateWorking}}}
	open := api.Deployment{Project: "shop", Apps: []api.DeploymentItem{{App: "db", State: string(spec.Done)},
		{App: "web", State: string(spec.Running)}}}
	for _, tt := range [][2]string{
		{formatItemProgress(api.DeploymentItem{Live: live}, 48), "[##      ] 2 of 8 workers on a"},
		{formatItemProgress(api.DeploymentItem{Live: live}, 200), "[#####               ] 2 of 8 workers on a"},
		{formatItemProgress(api.DeploymentItem{Live: &api.Progress{}}, 0), "[   ] 0 of 0 workers"},
		{formatItemProgress(api.DeploymentItem{Live: live, Step: true}, 80), "running on a, b; later apps wait for its end"},
		{formatItemStart(api.DeploymentItem{Step: true, Release: 2}), "running as a step; later apps wait until it ends"},
		{formatItemStart(api.DeploymentItem{Idle: true, Release: 2}), "the step gets release 2, and does not run"},
		{summarizeDeployment(open), "deployment of shop: web is being rolled out"},
		{summarizeDeployment(api.Deployment{Project: "shop", State: api.DeploymentHeld}),
			"deployment of shop: it waits for: meshnode promote shop"},
		{changedText(api.Release{Changed: strings.Fields("a b c d")}, false), "a,b,c,d"},
		{changedText(api.Release{Changed: strings.Fields("a b c d e")}, false), "a,b,c,d and 1 more"},
	} {
		if tt[0] != tt[1] {
			t.Errorf("got %q, want %q", tt[0], tt[1])
		}
	}
}
