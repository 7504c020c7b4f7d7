// Package former upgrades a cluster of a former release under load. The suite compat does so for the last release, and its long part
// for the older ones.
//
// Concurrency: a cluster belongs to the test that made it.
package former
