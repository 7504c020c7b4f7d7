// Package spec defines the cluster's replicated configuration: the apps, their worker counts per node and their current releases.
//
// It is pure: no I/O, no clock, no goroutines, and it imports no other package of the project. It does not say how a
// value changes (store/fsm does) nor how a node follows it (node/workers/reconcile does).
//
// Concurrency: values are plain data. A Cluster that came out of the store is shared by many readers and must never be
// changed; take App.Clone before editing one.
//
// Errors: Validate reports every problem at once, joined, each naming the JSON key it is about.
//
// Files in reading order:
//   - app.go, name.go, validate.go: an app, and what is allowed
//   - process.go, care.go, secret.go, bundle.go, placement.go, service.go: its workers
//   - address.go, balance.go, clients.go, exposed.go: its connections
//   - web.go, edge.go, rules.go, location.go, password.go, grpc.go: its site
//   - rollout.go, tail.go, diff.go: former releases, and which node runs which
//   - cluster.go, changes.go, settings.go, floating.go: the whole configuration, its hash and its settings
//   - trust.go, operator.go: servers that may join, and operators
//   - seconds.go: durations
package spec
