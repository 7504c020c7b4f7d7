// Package cluster tests how servers join, vote and leave.
package cluster
