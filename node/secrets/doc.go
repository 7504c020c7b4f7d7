// Package secrets masks secret values in text that leaves a server, such as events and notifications.
//
// Concurrency: it has no state.
package secrets
