// Package smoke has the end-to-end tests of make test: the main path of a user on real binaries, without root and without
// packages of npm.
package smoke
