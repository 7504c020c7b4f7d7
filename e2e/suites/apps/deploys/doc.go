// Package deploys tests deploys, reloads and rollbacks, and the data that they must keep.
package deploys
