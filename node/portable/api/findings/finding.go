package findings

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/api"
)

// Kind is a template for a finding, a problem reported to the operator. Text and Remedy have placeholders: {app}, {subject}, {nodes} and
// {count} come from About, and any other {name} takes the next argument of New. In Remedy, {app} and {subject} are shell-quoted.
type Kind struct{ Code, Severity, Text, Remedy string }

const (
	critical = api.SeverityCritical
	warning  = api.SeverityWarning
	note     = api.SeverityNote
)

// About identifies the subject of a finding.
type About struct {
	App, Subject string
	Nodes        []string
	Requests     uint64 // number of affected requests
	// Sites: it concerns site hosts. Standby: the app's workers get no connections. Exposed: the app opens a port to the network.
	Sites, Standby, Exposed bool
}

// App returns the About for an app on the given servers.
func App(name string, nodes ...string) About { return About{App: name, Nodes: nodes} }

// Subject returns the About for a server, host, address or operator.
func Subject(name string) About { return About{Subject: name} }

var placeholder = regexp.MustCompile(`\{[a-z]+}`)

// New returns a finding of this kind. Its Template keeps markers for the servers and the count, so that Merge can render it again.
func (k Kind) New(a About, args ...any) api.Warning {
	values := map[string]string{"{app}": a.App, "{subject}": a.Subject, "{nodes}": api.NodesMark, "{count}": api.CountMark}
	fill := func(name string) string {
		if _, known := values[name]; !known && len(args) > 0 {
			values[name], args = fmt.Sprint(args[0]), args[1:]
		}
		return values[name]
	}
	w := api.Warning{Code: k.Code, Severity: k.Severity, App: a.App, Subject: a.Subject, Nodes: a.Nodes, Requests: a.Requests,
		Sites: a.Sites, Standby: a.Standby, Exposed: a.Exposed, Template: placeholder.ReplaceAllStringFunc(k.Text, fill)}
	values["{app}"], values["{subject}"], values["{nodes}"] = api.ShellQuote(a.App), api.ShellQuote(a.Subject), strings.Join(a.Nodes, ", ")
	w.What, w.Remedy = renderText(w), placeholder.ReplaceAllStringFunc(k.Remedy, fill)
	return w
}

func (k Kind) newVariant(textSuffix, remedy string) Kind {
	return Kind{k.Code, k.Severity, k.Text + textSuffix, remedy}
}

func renderText(w api.Warning) string {
	return strings.NewReplacer(api.NodesMark, strings.Join(w.Nodes, ", "), api.CountMark, fmt.Sprint(w.Requests)).Replace(w.Template)
}

// Merge combines findings that differ only in their servers and request counts, and sorts the result by text.
func Merge(all []api.Warning) (merged []api.Warning) {
	indexes := make(map[[3]string]int)
	for _, w := range all {
		w.Template = cmp.Or(w.Template, w.What)
		key := [3]string{w.Code + " " + w.App, w.Template, w.Remedy}
		i, known := indexes[key]
		if !known {
			indexes[key], merged = len(merged), append(merged, w)
			continue
		}
		m := &merged[i]
		m.Nodes, m.Requests = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Nodes, w.Nodes)))), m.Requests+w.Requests
		m.What = renderText(*m)
	}
	slices.SortStableFunc(merged, func(a, b api.Warning) int { return cmp.Compare(a.What, b.What) })
	return merged
}
