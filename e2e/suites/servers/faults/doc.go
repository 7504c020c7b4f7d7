// Package faults tests the rows of e2e/FAULTS.md that are quick enough for every change.
package faults
