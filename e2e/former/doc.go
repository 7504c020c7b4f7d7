// Package former upgrades a cluster of a previous meshnode release under load. The compat suite uses it for the last release, and the long
// compat suite for the older ones.
//
// Concurrency: a cluster belongs to the test that made it.
package former
