package api

import (
	"fmt"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

// DeployRequest asks for a deployment of apps, in their order.
type DeployRequest struct {
	// Project is empty for apps that run in place. Without a Source it only names a new project: apps that have one stay in it.
	Project string `json:"project,omitempty"`
	// Source is what the project is recognized by from now on.
	Source *spec.Source `json:"source,omitempty"`
	// Renamed has the former name of each new app that replaces one of the project. It gets that one's secrets and shared folder.
	Renamed map[string]string `json:"renamed,omitempty"`
	// Splits moves the apps out of their project, and gives them the shared folder of this one.
	Splits bool `json:"splits,omitempty"`
	// AllowProductionSecrets lets the steps of a stage run with secrets that production has too.
	AllowProductionSecrets bool `json:"allow_production_secrets,omitempty"`
	// Apps are based on the version in their Modified, which is 0 for a new app.
	Apps []spec.App `json:"apps"`
	// Renew names the apps that get new workers even if nothing has changed.
	Renew []string `json:"renew,omitempty"`
	// SkipSteps gives steps their new settings without running them.
	SkipSteps bool `json:"skip_steps,omitempty"`
	// Canary and Share are as in StartRequest.
	Canary int `json:"canary,omitempty"`
	Share  int `json:"share,omitempty"`
	// Parallel is how many apps change at a time.
	Parallel int `json:"parallel"`
	// Settle is how long workers without predecessors must stay up, in seconds.
	Settle float64 `json:"settle_seconds"`
}

func (r DeployRequest) note(to *draft) {
	names := make([]string, len(r.Apps))
	for i, app := range r.Apps {
		names[i] = app.Name
	}
	to.about(strings.Join(names, ","))
}

// ProjectRollbackRequest asks for all apps of a project as they were before its last deployment.
type ProjectRollbackRequest struct {
	// Force goes back although the last deployment has gone back by itself, or passes over changes of settings.
	Force bool `json:"force,omitempty"`
}

// Deployment is a change of several apps that the leader carries out.
type Deployment struct {
	ID      uint64           `json:"id"`                // number of the change that proposed it; 0 if nothing had to change
	Project string           `json:"project,omitempty"` // missing for apps that run in place
	State   string           `json:"state"`             // `running`, `held`, `done`, `failed` or `rolled-back`
	Atomic  bool             `json:"atomic"`            // all apps go back if one fails
	Apps    []DeploymentItem `json:"apps"`              // the apps that change, in their order
	Notes   []string         `json:"notes,omitempty"`   // what the operator should know, in the response to a request
}

// DeploymentHeld is the State of a deployment that waits for its promotion.
const DeploymentHeld = "held"

// DeploymentItem is one app of a deployment.
type DeploymentItem struct {
	App      string    `json:"app"`
	Step     bool      `json:"step,omitempty"`      // later apps wait for its end
	Idle     bool      `json:"idle,omitempty"`      // it is a step that does not run this time
	State    string    `json:"state"`               // `waiting`, `running`, `done`, `failed`, `rolled-back` or `skipped`
	Release  uint64    `json:"release"`             // the release that the deployment gives it
	Index    uint64    `json:"index"`               // number of the change with which it began; 0 if it has not
	Why      string    `json:"why,omitempty"`       // why it has failed, gone back or been left out
	Node     string    `json:"node,omitempty"`      // where it has failed
	Tail     []string  `json:"tail,omitempty"`      // last output of the worker that failed
	Live     *Progress `json:"progress,omitempty"`  // how far the servers are, while it is running
	WaitsFor *Run      `json:"waits_for,omitempty"` // a former run of the step, which has to end first
}

// Run is a process of a step.
type Run struct {
	Node    string `json:"node"`
	Release uint64 `json:"release"`
}

// Describe says that a step waits for this run, and how to end it.
func (r Run) Describe(step string) string {
	return fmt.Sprintf("the former run of release %d on %s has not ended; to end it: meshnode stop %s, and deploy again", r.Release, r.Node,
		Word(step))
}

func (d Deployment) note(to *draft) {
	if d.ID != 0 {
		to.note("deployment", strconv.FormatUint(d.ID, 10))
	}
	to.note("project", d.Project)
}

func (d Deployment) filled() Deployment {
	d.Apps = filled(d.Apps)
	return d
}

// Membership is what an app belongs to.
type Membership struct {
	Project string   `json:"project,omitempty"` // the project that it was deployed with
	URLs    []string `json:"urls,omitempty"`    // where its site is reached
	Step    string   `json:"step,omitempty"`    // of a step: `running`, `done`, `failed` or `skipped`
	Main    bool     `json:"main,omitempty"`    // its name also stands for its project, in `rollback` and `change`
}
