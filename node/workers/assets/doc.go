// Package assets serves the hashed files of a site's other releases, so that open pages survive a deploy. DESIGN.md has the rules.
//
// A site's ledger lists its serving and previous releases. A manifest maps one release's asset URLs to byte ranges of its bundle (the
// release's packed files). A guard is an access restriction, such as a password.
//
// Concurrency: Manager is safe for concurrent use. Requests read an immutable table.
//
// Errors: failed loads are logged and retried. Meanwhile, requests go to the app.
//
// Read frameworks.go, layout.go and names.go (which files are public), manifest.go, ledger.go, site.go, table.go, idle.go and
// neighbours.go (requests), manager.go, loading.go, peers.go, then report.go.
package assets
