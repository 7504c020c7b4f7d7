package release

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"meshnode/node/portable/api"
)

// Values of -build-on.
const (
	BuildAuto     = "auto"
	BuildOnServer = "server"
	BuildHere     = "here"
)

// BuildChoice is whether and where a project is built.
type BuildChoice struct {
	Place       string // BuildHere, BuildOnServer, or empty to send the folder as it is
	Reason      string
	IsRequested bool // the operator has asked for it, and needs no explanation
	IsStale     bool // the folder's packages or output are missing or outdated
	Warning     string
}

func (c BuildChoice) describe() Decision {
	choices := map[string]string{"": "none", BuildHere: "this machine builds", BuildOnServer: "a server installs and builds"}
	return Decision{"build", choices[c.Place], c.Reason}
}

const noModules = "there is no node_modules here"

var errIncomplete = errors.New("no build would make the missing files")

// DecideBuild is pure. A wrong guess must cost a build, and never serve old code.
func DecideBuild(f Facts) (BuildChoice, error) {
	choice := f.chooseServer()
	switch {
	case choice.Place != "" && f.HasNoApps:
		return choice, errIncomplete
	case choice.Place != "":
		return choice, nil
	case f.Command != "":
		choice.Place, choice.Reason, choice.IsRequested = BuildHere, "the project has a build command", true
		return choice, nil
	case f.HasNoApps || f.LacksSource:
		return choice, errIncomplete
	case !f.UsesPackages:
		return BuildChoice{Reason: "no app uses a package.json"}, nil
	}
	reason := f.findRebuildReason()
	if reason == "" && f.Unexplained != "" {
		reason = "only a build can tell which ignored files, such as " + f.Unexplained + ", belong to the release"
	}
	switch {
	case reason == "" && f.Missing != "" && !f.IsStatic:
		return choice, usagef("there is no file %s, and package.json has no script \"build\" that would make it", f.Missing)
	case reason == "" && f.Output.Time.IsZero():
		return BuildChoice{Reason: "the folder is ready to run"}, nil
	case reason == "":
		return BuildChoice{Reason: "no input has changed since the output was built"}, nil
	case f.BuildOn == BuildHere:
		return BuildChoice{Place: BuildHere, Reason: reason, IsStale: true}, nil
	case f.keepsSecretsFromBuilds() && f.BuildMayUseDatabase:
		return choice, usagef("%s, and the build may run tests or migrations; "+
			"use -build-on here, or -build-on server to give it the app's secrets", reason)
	}
	return BuildChoice{Place: BuildOnServer, Reason: reason, IsStale: true}, nil
}

// chooseServer has the reasons for a build on a server that hold whatever the output is.
func (f Facts) chooseServer() BuildChoice {
	switch {
	case f.BuildOn == BuildOnServer:
		return BuildChoice{Place: BuildOnServer, Reason: "-build-on asks for it", IsRequested: true}
	case !f.mayMoveToServer():
	case f.BuildOn == BuildAuto &&
		!f.IsInstalled &&
		!(f.IsStatic && f.Command == "true"):
		return BuildChoice{Place: BuildOnServer, Reason: noModules}
	case f.CommandLacks != "" && !f.keepsSecretsFromBuilds():
		return BuildChoice{Place: BuildOnServer, Reason: f.CommandLacks}
	case f.ForeignModules != "" && f.keepsSecretsFromBuilds() && f.Command != "":
		return BuildChoice{Warning: fmt.Sprintf("%s. To have a server run %s, with the app's secrets: -build-on server", f.ForeignModules,
			api.ShellQuote(f.Command))}
	case f.ForeignModules != "":
		return BuildChoice{Place: BuildOnServer, Reason: f.ForeignModules}
	}
	return BuildChoice{}
}

func (f Facts) mayMoveToServer() bool { return f.explicitBuildOn() == "" && f.HasLockFile }

func (f Facts) needsInstall() bool {
	return f.ModulesProblem != "" ||
		!f.IsInstalled ||
		(f.HasInstallScript && f.Unexplained != "")
}

// findRebuildReason returns why the folder cannot be deployed as it is, or "".
func (f Facts) findRebuildReason() string {
	hasOutput := !f.Output.Time.IsZero()
	switch {
	case f.IsStandalone, !f.HasBuildScript && f.IsStatic && f.Missing == "":
		return ""
	case !f.HasBuildScript && f.needsInstall() && strings.Contains("/"+f.Missing, "/node_modules/"):
		return cmp.Or(f.ModulesProblem, noModules)
	case !f.HasBuildScript:
		return f.ModulesProblem
	case f.Missing != "":
		return cmp.Or(f.ModulesProblem, "there is no "+f.Missing+" here")
	case f.Output.Stale != "":
		return f.Output.Stale
	case hasOutput &&
		f.HasNoModules &&
		(f.IsStatic || f.WasSentAsIs):
		return ""
	case !hasOutput && f.expectsOutput():
		return cmp.Or(f.ModulesProblem, "nothing is built here")
	}
	return f.ModulesProblem
}

// expectsOutput is false for a project that has always been sent without output that we recognize.
func (f Facts) expectsOutput() bool {
	return f.HasBuildScript &&
		(!f.Output.Time.IsZero() ||
			f.Missing != "" ||
			!f.WasSentAsIs ||
			f.HadOutput)
}
