package api

import (
	"strings"

	"meshnode/store/spec"
)

// ExecRequest asks for a command in the release that an app runs.
type ExecRequest struct {
	Command  [][]byte    `json:"command"`            // not strings, because JSON would change what is no UTF-8; empty = a shell
	Node     string      `json:"node,omitempty"`     // empty = any server that runs the app
	Terminal *WindowSize `json:"terminal,omitempty"` // nil = pipes
	Term     string      `json:"term,omitempty"`     // the variable TERM
}

// The arguments may be secret, so the audit log has only the program.
func (r ExecRequest) note(to *draft) {
	to.note("program", "a shell")
	if len(r.Command) > 0 {
		program, _, _ := strings.Cut(string(r.Command[0]), " ")
		program, _, _ = strings.Cut(program, "=") // as in PGPASSWORD=... psql, which only a shell understands
		to.note("program", strings.ToValidUTF8(program, "?"))
	}
}

// ExecResult is how a command has ended.
type ExecResult struct {
	Code int `json:"code"` // as a shell has it: 128 plus the number of a signal
}

// Builder describes the server that would build.
type Builder struct {
	Node      string `json:"node"`
	Platform  string `json:"platform"` // such as linux/amd64
	NodeJS    string `json:"nodejs"`   // empty = it has none
	NoWorkers bool   `json:"no_workers"`
	// Tools are those of BuildTools that it has. It is nil if the server knows none of the fields that BuildRequest may omit.
	Tools []string `json:"tools"`
}

// BuildTools are the programs that a build can add to a release.
func BuildTools() []string { return []string{"pnpm", "yarn", "bun", "deno"} }

// BuildRequest asks a server to make a release's files from sources that it has been sent. Folders are relative to the project's top.
type BuildRequest struct {
	// App gives the build its user and variables. Its bundle holds the sources.
	App      spec.App `json:"app"`
	Installs []string `json:"installs"` // folders with a lock file
	Builds   []string `json:"builds"`   // folders in which App.Bundle.Build runs, or else the script "build" of their package.json
	Ignore   []string `json:"ignore"`   // lines of an ignore file, for the result
	Memory   uint64   `json:"memory"`   // bytes; 0 = the server decides
	// NodeRanges are what the version of Node.js must satisfy, the most important first.
	NodeRanges []string `json:"node_ranges,omitempty"`
	// Tools are those of BuildTools that workers need.
	Tools []string `json:"tools,omitempty"`
	// Outputs must exist after the build.
	Outputs []string `json:"outputs,omitempty"`
}

func (r BuildRequest) note(to *draft) { to.about(r.App.Name) }

// BuildResult names the bundle that a build has made.
type BuildResult struct {
	Name  string   `json:"name"`
	Files int      `json:"files"`
	Bytes int64    `json:"bytes"`
	Notes []string `json:"notes"`
	Nodes []string `json:"nodes"` // see bundle.Result
	// Loaders are the files of Yarn's Plug'n'Play.
	Loaders []string `json:"loaders,omitempty"`
}
