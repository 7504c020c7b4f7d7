// Package rollout applies a plan of changes to apps and waits for the result, for the start, apply, reload, change and deploy commands.
// Changes are sent either app by app or as a deployment: an ordered set of changes that the cluster leader executes.
//
// Concurrency: A Runner belongs to one goroutine.
//
// Errors: messages are worded for the operator. A Runner passes each app's error to its Observer along with the outcome.
//
// Read runner.go, then outcome.go. wait.go, settle.go and follow.go watch a change until it ends; clients.go checks
// that clients can reach the app.
package rollout
