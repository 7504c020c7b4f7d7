// Package planning compares the wanted apps with the running ones, and makes the requests for the changes. Package rollout waits for them.
//
// Concurrency: NewPlan is pure.
//
// Errors: messages are worded for the operator.
//
// Read plan.go, changes.go (diffs), files.go, split.go and gather.go (keeping apps with their data), then requests.go.
package planning
