// Package balancing tests where connections and requests go: spread, policies, limits of clients, and standby workers.
package balancing
