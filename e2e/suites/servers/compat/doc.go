// Package compat tests upgrades, and that data and scripts of every released version still work.
package compat
