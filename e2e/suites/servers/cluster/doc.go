// Package cluster tests how servers join, vote and leave, and that they may be far apart.
package cluster
