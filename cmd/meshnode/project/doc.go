// Package project reads the folder that deploy sends: what package.json starts, which workspace the folder belongs to, and where it
// comes from. It also uploads the files. It runs in the command line, and knows neither flags nor the terminal.
//
// Concurrency: a Project belongs to one goroutine; an Uploader may be used by several.
//
// Errors: they are sentences for the operator. What cannot be read of a workspace or a repository counts as absent.
//
// Read project.go, paths.go (paths here and on the servers), manifest.go, workspace.go and plugandplay.go (layouts of Node.js projects),
// modules.go, needed.go, output.go and buildrecord.go (whether the folder is current), sources.go (for a build on a server), static.go,
// variables.go, runtime.go and
// ownnode.go (what runs it), steps.go (what a migration shares), origin.go (where it comes from), then upload.go.
package project
