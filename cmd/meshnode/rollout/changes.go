package rollout

import (
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/layout"
	"meshnode/store/spec"
)

// Actions of a plan, as -json shows them.
const (
	ActionCreate = "create"
	ActionChange = "change"
	ActionNone   = "none"
	ActionDelete = "delete" // only by snapshot restore
)

// Change is what a plan does with one app. Scripts read it as JSON.
type Change struct {
	App         string       `json:"app"`
	Action      string       `json:"action"`
	Renewed     bool         `json:"workers_replaced"`
	RunsOn      string       `json:"runs_on,omitempty"` // the servers, where it does not run on all
	Differences []Difference `json:"changes"`

	Before spec.App `json:"-"` // zero for a new app
	Want   spec.App `json:"-"`
	renew  bool     // the workers are replaced although no setting requires it
}

// Difference is one key of an app that would change. From and To are JSON; empty where there is no value, and for variables.
type Difference struct {
	Key  string `json:"key"`
	From string `json:"from"`
	To   string `json:"to"`
}

// Compare returns what changes when an app takes the place of old, which is zero for a new app.
func Compare(old, app spec.App) Change {
	c := Change{App: app.Name, Action: ActionCreate, Before: old, Want: app}
	if old.Name == "" { // its defaults say nothing
		c.Differences = Diff(spec.App{}.WithDefaults(), app)
		for i := range c.Differences {
			c.Differences[i].From = ""
		}
		return c
	}
	if app.Bundle.By = old.Bundle.By; old.Bundle.Name == app.Bundle.Name { // the same files, also from another operator
		app.Bundle.Revision = old.Bundle.Revision
	}
	c.Differences = Diff(old, app)
	if old.Stopped != app.Stopped {
		c.Differences = append(c.Differences, Difference{Key: "stopped", From: fmt.Sprint(old.Stopped), To: fmt.Sprint(app.Stopped)})
	}
	c.Action, c.Renewed = ActionChange, !old.Stopped && !app.Stopped && !old.SameProcess(app)
	if len(c.Differences) == 0 {
		c.Action = ActionNone
	}
	return c
}

// Diff returns the keys in which two apps differ, sorted, without those that no file sets.
func Diff(old, app spec.App) []Difference {
	old.Order = old.Order.Lasting()
	old.Standing, old.Stopped, old.Name, old.Process.Typed = app.Standing, app.Stopped, app.Name, app.Process.Typed
	out := []Difference{}
	for _, d := range spec.Diff(old, app) {
		if IsVariable(d.Key) { // a value may be a password
			d.From, d.To = "", ""
		}
		out = append(out, Difference(d))
	}
	return out
}

// IsVariable reports whether a key is that of a variable, or of a user's password.
func IsVariable(key string) bool {
	return strings.HasPrefix(key, "env.") || strings.HasPrefix(key, "process.secret_env.") || strings.Contains(key, ".basic_auth.")
}

// Describe returns changes as text.
func Describe(changes []Change) string {
	var b strings.Builder
	for _, c := range changes {
		b.WriteString(c.App + ": " + c.headline() + "\n")
		var t layout.Table
		for _, d := range c.Differences {
			what := layout.OrDash(d.From) + " -> " + layout.OrDash(d.To)
			switch {
			case d.From == "" && d.To == "":
				what = "changes"
			case c.Action == ActionCreate:
				what = d.To
			}
			t.Row("  "+d.Key, what)
		}
		if c.RunsOn != "" {
			t.Row("  runs on", c.RunsOn)
		}
		b.WriteString(t.String())
	}
	return b.String()
}

func (c Change) headline() string {
	switch {
	case c.Action == ActionCreate:
		return "is new"
	case c.Action == ActionDelete:
		return "is deleted"
	case c.Action == ActionNone:
		return "unchanged"
	case c.Renewed:
		return "changes, and its workers are replaced"
	case slices.Contains(c.Differences, Difference{Key: "stopped", From: "true", To: "false"}):
		return "is stopped, and is started"
	case c.Want.Stopped && !c.Before.Stopped:
		return "stops"
	}
	return "changes, and its workers stay"
}
