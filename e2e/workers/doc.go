// Package workers tests how programs of every kind run as workers, and that they see what they see under PM2.
package workers
