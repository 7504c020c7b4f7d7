// Package intruder tests project isolation. It deploys a shop, and a blog that tries to access the shop's and the node's resources.
//
// Concurrency: a Server belongs to the test that made it.
//
// Read intruder.go. The attempts are in the blog's folder of testdata.
package intruder
