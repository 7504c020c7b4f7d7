// Package versions compares versions with npm's ranges, and knows the aliases and the release schedule of Node.js.
//
// Concurrency: all functions are pure.
//
// Errors: there are none; text that cannot be read matches nothing.
package versions
