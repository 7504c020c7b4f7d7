// Package dataplane carries client traffic on this server to workers, by connecting the balancer, the TCP, UDP and HTTP proxies and the
// supervisor. It turns ready workers into balancer targets, their listen calls into listeners, and app configuration into limits and
// routes. It does not decide which workers run. A worker gets traffic from when it is ready until its stop is decided.
//
// A site is an app that is routed by host or path; all sites share the HTTP and HTTPS site ports. A learned address is not configured, but
// recorded from a worker's listen call. A listener key has the form host:port:family.
//
// Concurrency: Plane is safe for concurrent use. Callbacks from the supervisor and from workers only pass their events on.
//
// Read plane.go first, then:
//   - workers: routes.go, target.go, traffic.go, drained.go, service.go
//   - listeners: listener.go, listenplan.go, listeners.go, learned.go, callers.go, closedports.go, and DESIGN.md
//   - sockets held by workers: sockets.go, unixsockets.go, datagrams.go
//   - state that outlives the process: kept.go, sessions.go
//   - HTTP: requests.go, sites.go, handshake.go, counters.go
//   - limits and balancing: limits.go, balance.go, loads.go
//   - reporting: explain.go, listing.go, hung.go, shortage.go, metrics.go
package dataplane
