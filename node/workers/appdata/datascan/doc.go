// Package datascan finds the files that an app has written, and says which of them are to be kept and which limit the app.
//
// In doubt a file is kept and counts as data. A name can make it local, which means that it is kept and limits no app. Only what a package
// manager, a framework or the app's own start makes again is left behind.
//
// Concurrency: a Baseline never changes, and scans share no state.
//
// Errors: a scan skips what it cannot read, and says so in its result.
//
// Read baseline.go, fate.go and names.go; then scan.go, databases.go and kinds.go.
package datascan
