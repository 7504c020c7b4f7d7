package api

import (
	"fmt"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

// DeployRequest requests a deployment of apps, in the given order.
type DeployRequest struct {
	// Project is empty for apps that run in place (not uploaded). Without a Source, apps that already have a project stay in it.
	Project string `json:"project,omitempty"`
	// Source is the project's repository or folder, by which later deploys recognize it.
	Source *spec.Source `json:"source,omitempty"`
	// Renamed maps each new app to the app of the project that it replaces, whose secrets and shared folder it inherits.
	Renamed map[string]string `json:"renamed,omitempty"`
	// Isolate is the operator's consent that a project which has run as root gets its own user, and that its sites' open ports close.
	Isolate bool `json:"isolate,omitempty"`
	// AllowProductionSecrets lets a stage (a copy of the project) have credentials of production.
	AllowProductionSecrets bool `json:"allow_production_secrets,omitempty"`
	// Apps are the new definitions. Each app's Modified field is the version that it replaces, or 0 for a new app.
	Apps []spec.App `json:"apps"`
	// Renew names the apps that get new workers even if nothing has changed.
	Renew []string `json:"renew,omitempty"`
	// SkipSteps updates the settings of steps (run-once programs such as migrations) without running them.
	SkipSteps bool `json:"skip_steps,omitempty"`
	// Canary is how many servers run the release until it is promoted; Share is a percentage of connections instead. 0 for no canary.
	Canary int `json:"canary,omitempty"`
	Share  int `json:"share,omitempty"`
	// Parallel is how many apps change at a time.
	Parallel int `json:"parallel"`
	// Settle is how long new workers that replace no others must stay up, in seconds.
	Settle float64 `json:"settle_seconds"`
}

// note adds the app names to the pending audit entry.
func (r DeployRequest) note(audit *draft) {
	names := make([]string, len(r.Apps))
	for i, app := range r.Apps {
		names[i] = app.Name
	}
	audit.about(strings.Join(names, ","))
}

// ProjectRollbackRequest restores all apps of a project to their state before its last deployment.
type ProjectRollbackRequest struct {
	// Force goes further back: past a deployment that already rolled itself back, or past changes that only affected settings.
	Force      bool `json:"force,omitempty"`
	OldSecrets bool `json:"old_secrets,omitempty"` // as in RollbackRequest
}

// Deployment is a change of several apps that the leader carries out.
type Deployment struct {
	ID      uint64           `json:"id"`                // number of the change that proposed it; 0 if nothing had to change
	Project string           `json:"project,omitempty"` // missing for apps that run in place
	State   string           `json:"state"`             // `running`, `held`, `done`, `failed` or `rolled-back`
	Atomic  bool             `json:"atomic"`            // all apps roll back if one fails
	Apps    []DeploymentItem `json:"apps"`              // the apps that change, in order
	Notes   []string         `json:"notes,omitempty"`   // notes for the operator, in the response to a request
}

// DeploymentHeld is the State of a canary deployment that is waiting to be promoted.
const DeploymentHeld = "held"

// DeploymentItem is one app of a deployment.
type DeploymentItem struct {
	App      string    `json:"app"`
	Step     bool      `json:"step,omitempty"`      // it runs once, and later apps wait for it to finish
	Idle     bool      `json:"idle,omitempty"`      // it is a step that does not run this time
	State    string    `json:"state"`               // `waiting`, `running`, `done`, `failed`, `rolled-back` or `skipped`
	Release  uint64    `json:"release"`             // the release that the deployment gives it
	Index    uint64    `json:"index"`               // number of the change that started it; 0 if not started
	Why      string    `json:"why,omitempty"`       // why it failed, was rolled back or was skipped
	Node     string    `json:"node,omitempty"`      // the server on which it failed
	Tail     []string  `json:"tail,omitempty"`      // last output of the worker that failed
	Live     *Progress `json:"progress,omitempty"`  // progress on the servers, while it is running
	WaitsFor *Run      `json:"waits_for,omitempty"` // a previous run of the step that must finish first
}

// Run is a running process of a step.
type Run struct {
	Node    string `json:"node"`
	Release uint64 `json:"release"`
}

// Describe returns a message that the step is waiting for this run, with the command that stops it.
func (r Run) Describe(step string) string {
	return fmt.Sprintf("the previous run of release %d on %s has not ended; to end it: meshnode stop %s, and redeploy", r.Release, r.Node,
		ShellQuote(step))
}

func (d Deployment) note(audit *draft) {
	if d.ID != 0 {
		audit.note("deployment", strconv.FormatUint(d.ID, 10))
	}
	audit.note("project", d.Project)
}

// filled makes nil Apps encode as [] instead of null.
func (d Deployment) filled() Deployment {
	d.Apps = orEmpty(d.Apps)
	return d
}

// Membership is an app's project and its role there.
type Membership struct {
	Project    string   `json:"project,omitempty"`    // the project that it was deployed with
	URLs       []string `json:"urls,omitempty"`       // the URLs of its site
	Step       string   `json:"step,omitempty"`       // for a step: `running`, `done`, `failed` or `skipped`
	Main       bool     `json:"main,omitempty"`       // its name also stands for its project, in `rollback` and `change`
	Database   bool     `json:"database,omitempty"`   // it leads to a database of `meshnode db`
	Preview    string   `json:"preview,omitempty"`    // the ID of the preview that it belongs to
	Replicated bool     `json:"replicated,omitempty"` // that database is in the PostgreSQL of `db replicate`
}

// OwnUserQuery asks a server whether a project can have a user of its own there.
type OwnUserQuery struct {
	Project  string   `json:"project"`  // the name of its folders
	Programs []string `json:"programs"` // that the next release starts
}

// OwnUserAnswer answers an OwnUserQuery.
type OwnUserAnswer struct {
	IsAffected bool   `json:"is_affected"` // the node is root, and the project's record decides on its user there
	Obstacle   string `json:"obstacle"`    // why it cannot have one
}
