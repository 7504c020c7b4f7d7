// Package notify notices when findings begin and end, records that as events, and tells a webhook. node/monitor/DESIGN.md has the
// rules.
//
// Concurrency: Run looks at the findings, and a goroutine of its own sends the messages. The other methods may be called by any goroutine.
//
// Errors: a message that cannot be sent becomes a finding. No error has the webhook's URL.
//
// Read tracker.go (pure), watcher.go, then webhook.go.
package notify
