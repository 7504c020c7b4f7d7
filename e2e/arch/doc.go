// Package arch tests the structure of the source: which layer may import which, what is confined to which package, which packages are
// pure, how things are named and documented, what logs look like, what the module depends on, that links of pages lead somewhere, and
// that each promise of the manual has a test. The limits for files and functions are the linter's.
//
// It holds tests only, and they read the source with the standard library; it builds and runs nothing of the product.
//
// Concurrency: none; the tree is read once and then only looked at.
//
// Errors: a rule returns its violations as lines "file:line: what is wrong", and the test prints all of them.
//
// Read tree_test.go (how the source is read), then layers_test.go, confine_test.go, purity_test.go, cohesion_test.go, words_test.go,
// logs_test.go, modules_test.go, links_test.go and promises_test.go (the rules), then planted_test.go, which proves that each rule finds
// what it is there for.
package arch
