package planning

import (
	"fmt"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/store/spec"
)

// Actions of a plan, as -json shows them.
const (
	ActionCreate = "create"
	ActionChange = "change"
	ActionNone   = "none"
	ActionDelete = "delete" // only by snapshot restore
)

// Change is the planned change to one app. Scripts read it as JSON.
type Change struct {
	App         string       `json:"app"`
	Action      string       `json:"action"`
	Renewed     bool         `json:"workers_replaced"`
	RunsOn      string       `json:"runs_on,omitempty"` // the app's servers, if it does not run on all of them
	Differences []Difference `json:"changes"`

	Before spec.App `json:"-"` // zero for a new app
	Want   spec.App `json:"-"`
	renew  bool     // replace the workers even though no setting requires it
}

// Difference is one app setting that would change. From and To are JSON, and are empty for unset values and for variables.
type Difference struct {
	Key  string `json:"key"`
	From string `json:"from"`
	To   string `json:"to"`
}

// Compare returns the change from old to app. old is zero for a new app.
func Compare(old, app spec.App) Change {
	c := Change{App: app.Name, Action: ActionCreate, Before: old, Want: app}
	if old.Name == "" { // list only settings that differ from the defaults
		c.Differences = Diff(spec.App{}.WithDefaults(), app)
		for i := range c.Differences {
			c.Differences[i].From = ""
		}
		return c
	}
	if app.Bundle.By = old.Bundle.By; old.Bundle.Name == app.Bundle.Name { // By, the deploying user, is no change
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

// Diff returns the settings in which two apps differ, sorted by key. It ignores what an app file cannot set: runtime state (Standing),
// what it remembers (Saved), and a one-time replacement order (which Lasting drops).
func Diff(old, app spec.App) []Difference {
	old.Order = old.Order.Lasting()
	old.Standing, old.Stopped, old.Name = app.Standing, app.Stopped, app.Name
	out := []Difference{}
	for _, d := range spec.Diff(old.WithSaved(spec.Saved{}), app.WithSaved(spec.Saved{})) {
		if IsSensitiveKey(d.Key) { // a value may be a password
			d.From, d.To = "", ""
		}
		out = append(out, Difference(d))
	}
	return out
}

// IsSensitiveKey reports whether key names an environment variable, a basic auth password or request headers.
func IsSensitiveKey(key string) bool {
	return strings.HasPrefix(key, "env.") || strings.HasPrefix(key, "process.secret_env.") || strings.Contains(key, ".basic_auth.") ||
		strings.HasSuffix(key, ".request_headers")
}

// Describe formats changes for the terminal.
func Describe(changes []Change) string {
	var b strings.Builder
	for _, c := range changes {
		b.WriteString(c.App + ": " + c.formatHeadline() + "\n")
		var t layout.Table
		for _, d := range c.Differences {
			text := layout.OrDash(d.From) + " -> " + layout.OrDash(d.To)
			switch {
			case d.From == "" && d.To == "":
				text = "changes"
			case c.Action == ActionCreate:
				text = d.To
			}
			t.Row("  "+d.Key, text)
		}
		if c.RunsOn != "" {
			t.Row("  runs on", c.RunsOn)
		}
		b.WriteString(t.String())
	}
	return b.String()
}

func (c Change) formatHeadline() string {
	switch {
	case c.Action == ActionCreate:
		return "is new"
	case c.Action == ActionDelete:
		return "is deleted"
	case c.Action == ActionNone:
		return "unchanged"
	case c.Renewed:
		return "changes, and its workers are replaced"
	case c.Before.Stopped && !c.Want.Stopped:
		return "is stopped, and is started"
	case c.Want.Stopped && !c.Before.Stopped:
		return "stops"
	}
	return "changes, and its workers stay"
}
