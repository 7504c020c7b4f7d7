package planning

import (
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

// Setting is a Difference under the app file's key.
type Setting struct {
	Difference
	Origin string // of the new value
}

// ListSettings names the differences that lead to app, and leaves out those that are no settings. definedBy is like "app file".
func ListSettings(app spec.App, differences []Difference, definedBy string) (settings []Setting) {
	notDefault := Diff(spec.App{}.WithDefaults(), app)
	for _, d := range differences {
		s := Setting{Origin: "default"}
		_, s.From = appfile.NameSetting(d.Key, spec.MovePaths(d.From, spec.InRelease, "."))
		s.Key, s.To = appfile.NameSetting(d.Key, spec.MovePaths(d.To, spec.InRelease, "."))
		if slices.ContainsFunc(notDefault, func(other Difference) bool { return other.Key == d.Key }) {
			s.Origin = appfile.FindOrigin(app, s.Key, definedBy)
		}
		unescape := strings.NewReplacer(`\u0026`, "&", `\u003c`, "<", `\u003e`, ">")
		s.From, s.To = unescape.Replace(s.From), unescape.Replace(s.To)
		if s.Key != "" && (s.Key != "rollout.order" || !evidence.MayOverlap(app)) { // that stored order does not apply
			settings = append(settings, s)
		}
	}
	slices.SortStableFunc(settings, func(a, b Setting) int { return strings.Compare(a.Key, b.Key) })
	return settings
}

// DescribeWithOrigins is Describe for a deploy: it has the app file's keys, and says where each value comes from.
func DescribeWithOrigins(changes []Change, hasFile bool) string {
	definedBy := "flag"
	if hasFile {
		definedBy = "app file"
	}
	changes = slices.Clone(changes)
	for i, c := range changes {
		var shown []Difference
		if c.Before.Bundle.Name != c.Want.Bundle.Name {
			shown = append(shown, Difference{Key: "files", From: describeFiles(c.Before.Bundle), To: describeFiles(c.Want.Bundle)})
		}
		for _, s := range ListSettings(c.Want, c.Differences, definedBy) {
			switch {
			case s.From+s.To != "":
			case c.Action == ActionCreate:
				s.To = "(not shown)"
			case s.Origin == "default": // a variable is removed
				s.From = "(not shown)"
			}
			if hasFile || s.Key != "script" { // the decisions say how the script was chosen
				s.Key += " (" + s.Origin + ")"
			}
			shown = append(shown, s.Difference)
		}
		changes[i].Differences = shown
	}
	return Describe(changes)
}

func describeFiles(b spec.Bundle) string {
	return fmt.Sprintf("%.12s (%s, %s)", b.Name, layout.Plural(b.Files, "file"), layout.HumanBytes(uint64(b.Bytes)))
}
