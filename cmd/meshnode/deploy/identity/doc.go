// Package identity matches a local folder, described by a Claim, to a project in the cluster, and names its apps there. It compares the
// folder with each project's record (spec.Source), which lists the origins (repositories and paths) of past deploys. See DESIGN.md.
//
// Concurrency: all functions are pure, except in cluster.go.
//
// Errors: an ambiguous match is an error that names the flag that resolves it.
//
// Read identity.go, evidence.go (comparing a folder with one project), takeover.go, successor.go, then cluster.go (the inputs).
package identity
