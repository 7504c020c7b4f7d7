package api

import (
	"strings"

	"meshnode/store/spec"
)

// ExecRequest runs a command in an app's current release.
type ExecRequest struct {
	Command  [][]byte    `json:"command"`            // bytes, because JSON strings corrupt invalid UTF-8; empty = a shell
	Node     string      `json:"node,omitempty"`     // empty = any server that runs the app
	Terminal *WindowSize `json:"terminal,omitempty"` // nil = pipes
	Term     string      `json:"term,omitempty"`     // value of TERM
}

// note adds the program name to the pending audit entry. It omits the arguments, which may be secret.
func (r ExecRequest) note(audit *draft) {
	audit.note("program", "a shell")
	if len(r.Command) > 0 {
		program, _, _ := strings.Cut(string(r.Command[0]), " ")
		program, _, _ = strings.Cut(program, "=") // drop the value in "PGPASSWORD=... psql"
		audit.note("program", strings.ToValidUTF8(program, "?"))
	}
}

// ExecResult is the exit status of a command.
type ExecResult struct {
	Code int `json:"code"` // exit code, or 128 plus the signal number as in a shell
}

// Builder describes the server that would run a build.
type Builder struct {
	Node      string `json:"node"`
	Platform  string `json:"platform"`   // such as linux/amd64
	NodeJS    string `json:"nodejs"`     // empty = not installed
	NoWorkers bool   `json:"no_workers"` // the server runs no apps
	// Tools are the BuildTools that the server has; nil if it is too old to know the optional fields of BuildRequest.
	Tools []string `json:"tools"`
}

// BuildTools returns the programs that a build can add to a release.
func BuildTools() []string { return []string{"pnpm", "yarn", "bun", "deno"} }

// NodeQuery asks which Node.js a project's next release gets.
type NodeQuery struct {
	App        string   `json:"app"`         // the app whose version is kept if it fits
	IsNew      bool     `json:"is_new"`      // the project gets the default, unless App exists
	Ranges     []string `json:"ranges"`      // the ranges and aliases that the project asks for, most important first
	ModulesFor string   `json:"modules_for"` // the version that uploaded native modules are tied to, if any
}

// NodeChoice is the Node.js of a release.
type NodeChoice struct {
	Version     string   `json:"version"`      // such as v24.1.0; empty = the servers' own
	Asked       string   `json:"asked"`        // the request that has changed the version, if any
	Aliases     []string `json:"aliases"`      // the requested aliases that Version stands for
	Kept        string   `json:"kept"`         // the version of the deployed release; empty = the servers' own
	KeptIn      string   `json:"kept_in"`      // the name of that release's bundle
	KeptSources string   `json:"kept_sources"` // the upload from which a server made that bundle, if recorded
	Note        string   `json:"note"`         // for the operator; may be empty
}

// BuildOffer says how well a server is suited to a build.
type BuildOffer struct {
	Node       string  `json:"node"`
	Platform   string  `json:"platform"`    // empty if it runs no workers
	Available  bool    `json:"available"`   // it takes this build from another server
	Toolchain  string  `json:"toolchain"`   // equal on servers that would build alike
	Memory     uint64  `json:"memory"`      // bytes that a build would get
	Load       float64 `json:"load"`        // busy share in [0,1], plus 1 for each build ahead
	LastResult string  `json:"last_result"` // the bundle that it last built for the project
	Reusable   bool    `json:"reusable"`    // that build had the same inputs
}

// BuildRequest asks a server to build a release from uploaded sources. Folders are relative to the project root.
type BuildRequest struct {
	// App gives the build its user and variables. Its bundle (the uploaded files) holds the sources.
	App      spec.App   `json:"app"`
	Installs []string   `json:"installs"` // folders with a lock file
	Builds   []string   `json:"builds"`   // folders in which to run App.Bundle.Build, or else package.json's "build" script
	Ignore   []string   `json:"ignore"`   // ignore-file patterns applied to the result
	Memory   uint64     `json:"memory"`   // bytes; 0 = the server decides
	NodeJS   NodeChoice `json:"nodejs"`
	// Owner is the app that names the build command, if that is not App. The build gets its variables and secrets too.
	Owner *spec.App `json:"owner,omitempty"`
	// Tools are the BuildTools that workers need.
	Tools []string `json:"tools,omitempty"`
	// Outputs must exist after the build.
	Outputs []string `json:"outputs,omitempty"`
	// CheckStage is set for a copy of a project, such as staging. The build is refused if App has a credential of production.
	CheckStage bool `json:"check_stage,omitempty"`
}

func (r BuildRequest) note(audit *draft) { audit.about(r.App.Name) }

// BuildResult describes the bundle (the release's packed files) that a build produced.
type BuildResult struct {
	Name  string   `json:"name"`
	Files int      `json:"files"`
	Bytes int64    `json:"bytes"`
	Notes []string `json:"notes"`
	Nodes []string `json:"nodes"` // paths of Node.js binaries installed as npm packages
	// Loaders are the module loader files of Yarn's Plug'n'Play.
	Loaders []string `json:"loaders,omitempty"`
}
