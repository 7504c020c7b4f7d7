// Package faults tests the rows of e2e/FAULTS.md that take minutes, and large clusters.
package faults
