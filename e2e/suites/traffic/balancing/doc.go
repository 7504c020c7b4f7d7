// Package balancing tests how connections and requests are distributed: load balancing, policies, client limits and standby workers.
package balancing
