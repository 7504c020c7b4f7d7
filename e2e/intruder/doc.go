// Package intruder deploys a shop, and a blog that tries to reach what is the shop's or the node's.
//
// Concurrency: a Server belongs to the test that made it.
//
// Read intruder.go. The attempts are in the blog's folder of testdata.
package intruder
