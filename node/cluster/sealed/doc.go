// Package sealed keeps typed values in the cluster's configuration, such as what it knows of a database or a preview. A record is JSON,
// sealed with the cluster key, and filed under its name in spec.Cluster.Secrets. The state machine never reads it, so a new field needs no
// new format of the log.
//
// Concurrency: the types hold no state. Writes of several servers are ordered by the record's version.
package sealed
