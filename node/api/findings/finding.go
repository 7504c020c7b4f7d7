package findings

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/api"
)

// Kind is a sort of finding. Its text and remedy have placeholders: {app}, {subject}, {nodes} and {count} for the fields of About, and any
// other {name} for the next argument of New. In a remedy, {app} and {subject} are quoted for a shell.
type Kind struct{ Code, Severity, Text, Remedy string }

const (
	critical = api.SeverityCritical
	warning  = api.SeverityWarning
	note     = api.SeverityNote
)

// About says what a finding concerns.
type About struct {
	App, Subject string
	Nodes        []string
	Requests     uint64
	// These are as in api.Warning.
	Sites, Standby, Exposed bool
}

// App is about an app, on some servers.
func App(name string, nodes ...string) About { return About{App: name, Nodes: nodes} }

// Subject is about a server, a host, an address or an operator.
func Subject(name string) About { return About{Subject: name} }

var placeholder = regexp.MustCompile(`\{[a-z]+}`)

// New returns a finding of this kind.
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
	values["{app}"], values["{subject}"], values["{nodes}"] = api.Word(a.App), api.Word(a.Subject), strings.Join(a.Nodes, ", ")
	w.What, w.Remedy = writeText(w), placeholder.ReplaceAllStringFunc(k.Remedy, fill)
	return w
}

// withEnding returns a variant of a kind, whose text goes on and which has another remedy.
func (k Kind) withEnding(text, remedy string) Kind {
	return Kind{k.Code, k.Severity, k.Text + text, remedy}
}

func writeText(w api.Warning) string {
	return strings.NewReplacer(api.NodesMark, strings.Join(w.Nodes, ", "), api.CountMark, fmt.Sprint(w.Requests)).Replace(w.Template)
}

// Merge makes one finding of those that differ only in their servers and their counts.
func Merge(all []api.Warning) (merged []api.Warning) {
	places := make(map[[3]string]int)
	for _, w := range all {
		w.Template = cmp.Or(w.Template, w.What)
		same := [3]string{w.Code + " " + w.App, w.Template, w.Remedy}
		i, known := places[same]
		if !known {
			places[same], merged = len(merged), append(merged, w)
			continue
		}
		m := &merged[i]
		m.Nodes, m.Requests = slices.Compact(slices.Sorted(slices.Values(slices.Concat(m.Nodes, w.Nodes)))), m.Requests+w.Requests
		m.What = writeText(*m)
	}
	slices.SortStableFunc(merged, func(a, b api.Warning) int { return cmp.Compare(a.What, b.What) })
	return merged
}
