package deployment

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Conversion gives a project the two safe defaults that an older one may lack: its own user, and closed ports. Nothing shows whether a
// project that has run without them needs root or has clients at its ports, so its operator decides.
type Conversion struct {
	state      *spec.Cluster
	wanted     []DesiredApp
	hasConsent bool
	hasRun     bool          // the project is not new
	otherUser  string        // describes workers with a user of their choice, which would lose their files meanwhile
	asRoot     []*DesiredApp // they have no user so far
	open       []*DesiredApp // their own ports are open, and no setting says so
}

// NewConversion finds the apps of a deploy that lack a safe default. Apply changes them in place.
func NewConversion(in api.DeployRequest, wanted []DesiredApp, state *spec.Cluster) Conversion {
	c := Conversion{state: state, wanted: wanted, hasConsent: in.Isolate}
	for i, w := range wanted {
		old, exists := state.Apps.Lookup(cmp.Or(in.Renamed[w.App.Name], w.App.Name))
		c.hasRun = c.hasRun || exists
		if hasOtherUser(old) {
			c.otherUser = fmt.Sprintf("the workers of %s run as %s, and would lose their files meanwhile", old.Name, old.Process.User)
		}

		if c.lacksUser(w.App) {
			c.asRoot = append(c.asRoot, &wanted[i])
		}
		if state.HasUndecidedPort(w.App) && !w.App.Stopped && !w.App.IsFileServer() { // that has no port
			c.open = append(c.open, &wanted[i])
		}
	}

	isDeployed := func(app spec.App) bool { return !app.Bundle.IsZero() }
	c.hasRun = c.hasRun || slices.ContainsFunc(state.AppsOf(in.Project), isDeployed)
	return c
}

func hasOtherUser(app spec.App) bool {
	isRunning := !app.Stopped && !app.Bundle.IsZero()
	isRoot := slices.Contains([]string{"", "root", "0"}, app.Process.User)
	return isRunning && !isRoot && !app.Protection.HasOwnUser
}

func (c Conversion) lacksUser(app spec.App) bool {
	isDecided := app.Protection.HasOwnUser || app.IsPreview() || c.state.Settings[spec.SettingIsolation] != ""
	return !isDecided && !app.Bundle.IsZero() && app.RunsAsNode()
}

// Query returns what to ask the servers before Apply. Its Project is empty if there is nothing to ask.
func (c Conversion) Query() (query api.OwnUserQuery) {
	for _, w := range c.asRoot {
		query.Project = w.App.Bundle.Project
		query.Programs = append(query.Programs, w.App.Command[0])
	}
	return query
}

// Apply converts the apps, and returns notes for the operator. It refuses a project that has run before, unless the request consents.
func (c Conversion) Apply(servers api.OwnUserAnswer) (notes []string, err error) {
	if !servers.IsAffected {
		c.asRoot = nil
	}

	if c.hasConsent {
		notes = c.listKept()
	}

	obstacle := cmp.Or(servers.Obstacle, c.otherUser)
	if len(c.asRoot) > 0 && obstacle != "" {
		notes = append(notes, fmt.Sprintf("root still runs %s, because %s; change that, and deploy with -isolate, or set user: root",
			joinNames(c.asRoot), obstacle))
		c.asRoot = nil
	}

	if len(c.asRoot)+len(c.open) == 0 {
		return notes, nil
	}
	if c.hasRun && !c.hasConsent {
		return nil, c.refuse()
	}

	if len(c.asRoot) > 0 {
		notes = append(notes, c.giveOwnUser()...)
	}
	for _, w := range c.open {
		w.App.Protection.IsClosed = true
		notes = append(notes, w.App.Name+": its own port is closed to other machines now; own_port: true opens it")
	}
	return notes, nil
}

// listKept names the settings that win over the request's consent.
func (c Conversion) listKept() (notes []string) {
	for _, w := range c.wanted {
		if w.App.Process.User == "root" {
			notes = append(notes, w.App.Name+" still runs as root; remove user: root from the app file, or add -user '' to -isolate")
		}
		if w.App.Web.OwnPortOpen {
			notes = append(notes, w.App.Name+" still has its own port open; set own_port: false, or without an app file add -no-own-port")
		}
	}
	return notes
}

// giveOwnUser marks every app of the project: one with a user of its choice needs the project's group, and a stopped one may return.
func (c Conversion) giveOwnUser() (notes []string) {
	for i, w := range c.wanted {
		c.wanted[i].App.Protection.HasOwnUser = !w.App.Bundle.IsZero()
	}
	if !c.hasRun {
		return nil
	}

	for _, w := range c.asRoot {
		w.Renew = w.Renew || !w.App.LooksLikeStep() // with unchanged files, root's workers would stay
		notes = append(notes, w.App.Name+" gets its project's own user in place of root; user: root undoes that")
	}
	return notes
}

// refuse names both ways on.
func (c Conversion) refuse() error {
	var facts, changes, keys, flags []string
	if len(c.asRoot) > 0 {
		facts = append(facts, "root still runs "+joinNames(c.asRoot))
		changes = append(changes, "give the project its own user")
		keys = append(keys, "user: root")
		flags = append(flags, "-user root")
	}
	if len(c.open) > 0 {
		facts = append(facts, "other machines still reach the own port of "+joinNames(c.open))
		changes = append(changes, "close the port")
		keys = append(keys, "own_port: true")
		flags = append(flags, "-own-port")
	}

	const and = " and "
	remedy := fmt.Sprintf("to %s, repeat the command with -isolate; to keep it as it is, write %s into the app file, "+
		"or without one pass %s (the flags need the client of 0.2.0)",
		strings.Join(changes, and), strings.Join(keys, and), strings.Join(flags, " "))
	return api.Errorf(api.CodeConflict, remedy, "nothing was changed: %s", strings.Join(facts, ","+and))
}

func joinNames(wanted []*DesiredApp) string {
	var names []string
	for _, w := range wanted {
		names = append(names, w.App.Name)
	}
	return strings.Join(names, ", ")
}
