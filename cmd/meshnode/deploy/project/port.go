package project

import (
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

var (
	readsPortRE    = regexp.MustCompile(`env(\.|\[['"])PORT\b|\$\{?PORT\b`)
	portFallbackRE = regexp.MustCompile(`\bPORT\b[^\n;]{0,12}(\|\||\?|:-)|\bPORT\s*=\s*\d`)

	// portNumberRE matches PORT with a number in the same statement: a fallback, or the default of a schema or a library.
	portNumberRE = regexp.MustCompile(`\bPORT\b(?:['"]\s*,|\s*=|[^\n;]{0,120}?(?:\|\||\?\?|\?[^\n;:]*:|[dD]efault\w*[(:]))` +
		`\s*(?:\w+\()?['"]?([1-9]\d{1,4})\b`)
	commentRE = regexp.MustCompile(`(?m)^\s*(//|/?\*).*`)
	// portElsewhereRE matches a fallback to something else than a number, and a library's table of variables.
	portElsewhereRE = regexp.MustCompile(`\bPORT\b[\]'",\s\d)]{0,12}(\|\||\?\?)\s*[A-Za-z_]|:\s*['"]PORT['"]|(?m)port:\s*PORT$`)
	settingsFileRE  = regexp.MustCompile(`\.[cm]?[jt]s$|(^|/)config/.*\.(json5?|ya?ml)$`)
	testFileRE      = regexp.MustCompile(`(^|[/._])(tests?|specs?|e2e)[/._]|\w\.config\.[^/]*$`)
)

// HasDefaultPort reports whether meshnode has chosen an app's PORT.
func HasDefaultPort(app spec.App) bool {
	return app.Env["PORT"] != "" && slices.Contains(app.Defaults, spec.VariableOverride+"PORT")
}

func findDefaultPort(old spec.App) string {
	if HasDefaultPort(old) {
		return old.Env["PORT"]
	}
	return DefaultPort
}

// needsPort reports whether an app may fail to listen unless PORT is set. An app with its own default port keeps that port.
func needsPort(app spec.App) bool {
	if !appfile.StartsNode(app.Command) ||
		len(app.Listen) > 0 ||
		app.LooksLikeStep() ||
		(app.Mode != "" && app.Mode != spec.ModeAuto) {
		return false
	}
	m, _ := ReadManifest(app.Dir)
	text := strings.Join(app.Command, " ") + "\n" + ReadText("/", scriptArg(app.Command))
	if slices.Contains(app.Command, "start") {
		text += m.Scripts["start"] + "\n" + ReadText(app.Dir, strings.Fields(m.Scripts["start"])...)
	}
	return !portFallbackRE.MatchString(text) && (app.Web.IsSite() || readsPortRE.MatchString(text))
}

// FindOwnPort returns the port that the sources in dir use where PORT is unset. It is empty if they have one that is not a plain number.
// The file nearest to the top counts.
func FindOwnPort(dir string, isLocal func(name string) bool) (port string, isSet bool) {
	depth := 0
	walkSources(dir, func(name string, entry fs.DirEntry) error {
		if isLocal(name) {
			return skipFolder(entry)
		}
		isSource := !entry.IsDir() && settingsFileRE.MatchString(name) && !testFileRE.MatchString(name)
		if !isSource || (port != "" && strings.Count(name, "/") >= depth) {
			return nil
		}

		text := readSource(dir, name, entry)
		if !strings.Contains(text, "PORT") {
			return nil
		}
		text = commentRE.ReplaceAllString(text, "")
		if match := portNumberRE.FindStringSubmatch(text); match != nil && spec.ValidateListen(":"+match[1]) == nil {
			port, depth = match[1], strings.Count(name, "/")
		}
		isSet = isSet || port != "" || portElsewhereRE.MatchString(text)
		return nil
	})
	return port, isSet
}
