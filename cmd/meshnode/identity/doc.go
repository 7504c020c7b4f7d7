// Package identity decides which project of the cluster a folder is, and what its apps are called there. DESIGN.md has the rules.
//
// Concurrency: all functions are pure, except those of cluster.go.
//
// Errors: a doubt is a refusal that names the flag which decides.
//
// Read identity.go, evidence.go (how a folder is compared with one project), split.go, then cluster.go (where the facts come from).
package identity
