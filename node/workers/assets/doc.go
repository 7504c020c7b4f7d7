// Package assets serves the hashed files of a site's other releases, so that open pages survive a deploy. DESIGN.md has the rules.
//
// Concurrency: all methods of Keeper may be called by several goroutines. Requests read an immutable table.
//
// Errors: what cannot be loaded is logged and tried again. Meanwhile the app answers.
//
// Read frameworks.go, layout.go and names.go (what is public), manifest.go, ledger.go (which releases), site.go,
// table.go and idle.go (requests), keeper.go, loading.go, peers.go, then report.go.
package assets
