// Package deployment decides which apps a deployment changes and what the leader must do next to carry it out. See DESIGN.md.
//
// An item is one app of a deployment. A step is an app that runs once during a deploy, like a migration.
//
// Concurrency: all functions are pure. A Tracker belongs to one goroutine.
//
// Read compose.go (building the record), plan.go (ordering), verdict.go and step.go (evaluating an app), then rollback.go
// and conversion.go (users and ports of older projects).
package deployment
