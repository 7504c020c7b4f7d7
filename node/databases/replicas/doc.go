// Package replicas talks to the Patroni and etcd of "meshnode db replicate", and judges their state. It never promotes an instance.
//
// A Client is safe for concurrent use.
package replicas
