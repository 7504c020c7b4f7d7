package api

import "regexp"

// Version is the number of this version of meshnode. The program and its packages take it from here.
//
// A build from a clone adds the time and the hash of its commit, like 0.2.0+20270110093000.1a2b3c4d5e6f. Servers report and compare that
// whole text, so two builds of one number differ.
const Version = "0.2.0"

var (
	// Version 0.1.0 reports the pseudo-version that Go makes of its commit.
	firstNumbered = regexp.MustCompile(`^v0\.0\.0-\d{14}-b16fbeccb6f6`)
	pseudoVersion = regexp.MustCompile(`^v.*[-.]\d{14}-([0-9a-f]{8})[0-9a-f]{4}`)
	buildSuffix   = regexp.MustCompile(`\+\d{14}\.([0-9a-f]{8})[0-9a-f]{4}`)
)

// ShortVersion returns what a server reports as people read it, like 0.2.0+1a2b3c4d. A build without a number gets only its commit.
func ShortVersion(version string) string {
	version = firstNumbered.ReplaceAllString(version, "0.1.0")
	version = pseudoVersion.ReplaceAllString(version, "$1")
	return buildSuffix.ReplaceAllString(version, "+$1")
}
