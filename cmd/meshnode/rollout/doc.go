// Package rollout plans a change of apps, and carries it out. start, apply, reload, change and deploy all go through it.
//
// Concurrency: NewPlan is pure. A Runner belongs to one goroutine.
//
// Errors: they are sentences for the operator. A Runner gives each app's error to its Observer, beside the outcome.
//
// Read plan.go, changes.go (what differs, and its text), files.go (where data stays), requests.go (what the node is asked),
// runner.go, then outcome.go.
// wait.go, settle.go and follow.go watch a change until it ends; clients.go checks that clients reach the result.
package rollout
