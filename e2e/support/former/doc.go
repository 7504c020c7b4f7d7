// Package former sets up what a user of a previous meshnode release has, upgrades it under load, and checks that all is still there.
//
// Concurrency: a cluster belongs to the test that made it.
//
// Read shop.go (a project with data), whole.go (its checks), club.go (a second project), then cluster.go (the upgrade).
package former
