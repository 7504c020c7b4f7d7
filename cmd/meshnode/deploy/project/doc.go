// Package project inspects and uploads the local folder that is being deployed. It finds the start script, the workspace (npm, pnpm or Yarn
// monorepo) and the origin (git repository or path). It runs in the CLI, but does not deal with flags or the terminal.
//
// Concurrency: a Project belongs to one goroutine; an Uploader may be used by several.
//
// Errors: messages are worded for the operator. Unreadable workspace and repository files are treated as absent.
//
// Read project.go, paths.go (local and server paths), manifest.go, workspace.go and plugandplay.go (Node.js layouts), modules.go,
// entrypoints.go, scan.go, output.go and buildrecord.go (whether output is current), git.go, selection.go, fate.go and written.go (which
// ignored files are sent), sources.go (server builds), static.go, variables.go, port.go, runtime.go and ownnode.go (Node.js versions),
// steps.go (migrations), origin.go, then upload.go.
package project
