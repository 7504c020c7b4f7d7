// Package cluster is what this server knows of the others, and how it asks them: members, the configuration and its changes, and one question to all at once.
//
// It decides nothing about members, votes or apps. All packages of a node that speak to other servers do it through its View.
//
// Concurrency: a View is safe for concurrent use once its Store is set; before that only Members and Client may be asked.
//
// Errors: changes of the configuration return *api.Error where the operator can act on it.
//
// Read view.go (members), ask.go (a question to many), propose.go (changes of the configuration), current.go (waiting for the current configuration),
// temporary.go (servers that come and go), then clients.go.
package cluster
