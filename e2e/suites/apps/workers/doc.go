// Package workers tests how programs of every kind run as workers, and that their environment matches PM2's.
package workers
