package release

import (
	"context"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// offer is a value that a command brings for an app from outside the commit: from the shell, or from an ignored file.
type offer struct {
	app, name, value string
	isSecret         bool
	isNamed          bool // by a flag
	isDerived        bool // from a file of another name
	isUnlisted       bool // not even its name is in the commit
}

// origins tells which values of an app file are in the commit.
type origins struct {
	fromShell       []string // as NAME=value
	text            string   // of the committed files that the app file has read, and of itself
	isSelfContained bool     // it reads nothing else, apart from fromShell
}

// processRE matches the ways in which JavaScript reaches the shell's variables, or starts a program.
var processRE = regexp.MustCompile(`process(\.env|['"\[])|= *process\b`)

// readOrigins takes an app file that the command names as committed.
func (d *draft) readOrigins(ctx context.Context, trace appfile.Trace) origins {
	o := origins{fromShell: d.file.header.FromShell, isSelfContained: true}
	if d.name == "-" {
		return o
	}

	appFile := d.absPath(d.name)
	for _, file := range slices.Compact(slices.Sorted(slices.Values(append(trace.Files, appFile)))) {
		isNamed := d.Target == d.name && isSameFile(file, appFile)
		if isNamed || project.IsCommitted(ctx, d.Dir, file, d.Environ) {
			o.text += project.ReadText("/", file) + "\n"
		} else {
			o.isSelfContained = false
		}
	}
	if len(trace.Exports) > 0 && processRE.MatchString(o.text) {
		o.isSelfContained = false
	}
	return o
}

// isCommitted is false in doubt. That costs one question when the value changes.
func (o origins) isCommitted(name, value string) bool {
	if slices.Contains(o.fromShell, name+"="+value) {
		return false
	}
	literal := `(?m)\b` + regexp.QuoteMeta(name) + `['"]?\s*:\s*['"\x60]?` + regexp.QuoteMeta(value) + `['"\x60]?\s*([,}#/]|$)`
	isLiteral, _ := regexp.MatchString(literal, o.text) // a value that is not UTF-8 is none
	return o.isSelfContained || isLiteral
}

func (o origins) mentions(name string) bool {
	isMentioned, _ := regexp.MatchString(`\b`+regexp.QuoteMeta(name)+`\b`, o.text) // as above
	return isMentioned
}

func (o origins) listOffers(apps []spec.App) (offers []offer) {
	for _, app := range apps {
		for _, name := range slices.Concat(slices.Sorted(maps.Keys(app.Env)), app.SecretVariables()) {
			value := app.Variable(name)
			_, isSecret := app.Process.SecretEnv[name]
			isMissing := isSecret && (value == "" || value == spec.Masked)
			if !isMissing && !o.isCommitted(name, value) {
				offers = append(offers, offer{app: app.Name, name: name, value: value, isSecret: isSecret,
					isUnlisted: !o.isSelfContained && !o.mentions(name)})
			}
		}
	}
	return offers
}

// keepLackingVariables keeps a variable that the app file takes from a shell or an ignored file, where this machine has none.
func (d *draft) keepLackingVariables(o origins) {
	if o.isSelfContained {
		return
	}
	for i, app := range d.folder.Apps {
		old := d.folder.Current[app.Name]
		for _, name := range slices.Concat(slices.Sorted(maps.Keys(old.Env)), old.SecretVariables()) {
			key := spec.VariableOverride + name
			_, wasBrought := old.Brought[name]
			isRead := strings.Contains(o.text, "env."+name) && o.mentions(name)
			isDecided := slices.Contains(old.Overrides, key) || slices.Contains(old.Defaults, key) ||
				slices.Contains(d.flags.ListVariables(), name)
			if app.HasVariable(name) ||
				isDecided ||
				(!wasBrought && !isRead) {
				continue
			}

			d.folder.Apps[i] = d.folder.Apps[i].WithSetting(key, old)
			d.Logf("%s keeps its stored %s, which this machine lacks; to remove it: -env %s", app.Name, name, api.ShellQuote(name+"-"))
		}
	}
}

// settleVariables decides about the variables from outside the commit, before a build uses them.
func (d *draft) settleVariables(ctx context.Context) error {
	if d.isSettled {
		return nil
	}
	d.isSettled = true

	named := d.Options.ListVariables()
	offers := slices.DeleteFunc(slices.Clone(d.offers), func(o offer) bool {
		isSetForPreviews := d.preview != nil && slices.Contains(d.preview.Secrets, o.name)
		return isSetForPreviews || slices.Contains(named, o.name)
	})
	for name, value := range d.Options.ListSecrets(d.Environ) {
		for _, app := range d.folder.Apps {
			if d.isFile && app.HasVariable(name) && !spec.IsSecretFile(name) {
				offers = append(offers, offer{app: app.Name, name: name, value: value, isSecret: true, isNamed: true})
			}
		}
	}

	err := d.newSettler().settle(ctx, d.folder.Apps, offers)
	if err != nil {
		return err
	}
	return d.checkStageVariables(ctx)
}

func (d *draft) newSettler() settler {
	s := settler{Caller: d.Caller, project: d.id.Project, current: d.folder.Current, siblings: d.siblings, answers: d.answers,
		replacesAll: d.SwitchEnv, keepsAll: d.KeepEnv, isDeploy: true, isDryRun: d.DryRun,
		records: d.id.cluster.Level.Supports(feature.Brought)}
	for _, e := range d.listEngines() {
		if !d.isUnused(e) {
			s.databases = append(s.databases, e.Variable())
		}
	}
	return s
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
