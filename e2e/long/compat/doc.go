// Package compat tests upgrades from the binaries of the releases before the last one.
package compat
