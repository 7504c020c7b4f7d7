// Package delivery downloads and unpacks deployed releases on this server, and removes them when they are no longer needed.
//
// A release's files travel as a bundle of chunks (node/portable/bundle), and are unpacked into a new folder before its workers start.
// Package workers decides when to start them. Package appdata keeps what they write. See DESIGN.md.
//
// Concurrency: Delivery is safe for concurrent use. Each download has its own goroutine; Run waits for them.
//
// Errors: a failed download is reported in its api.Delivery and retried; it blocks nothing else.
//
// Read delivery.go, download.go and fetch.go; for cleanup retire.go and collect.go; then virtualenv.go and handlers.go.
package delivery
