// Package tcp is the TCP proxy. It accepts client connections on every app's addresses, asks package balancer for a target, and hands
// each connection to a local worker or forwards it to a peer, one hop at most.
//
// It decides nothing itself and knows neither processes nor gossip: workers and the way to peers are given to it. Bytes cross it only
// for forwarded connections and for workers that do not take sockets; a socket that was handed off to a Node worker is
// that worker's alone.
//
// Ownership: from accept on, exactly one place owns a client connection and closes it: Server.place until a target took it, then the
// relay, or the worker. A target gets no byte before it said that it accepts, but a copy of a request
// that may be made twice; until then a connection can go elsewhere.
//
// Concurrency: the relay's first loop accepts, and places what nothing has to wait for; where descriptors lack for that, one goroutine per listener does. A connection that
// is relayed may have one or two more until its target took it. A listener that cannot place a connection stops accepting, so the kernel's backlog holds the rest back.
//
// Errors: a connection that nobody can serve within patience is reset, counted and logged once a second.
//
// Files in reading order:
//   - server.go, listeners.go, ports.go, workers.go, stats.go: the server, its listeners, its workers and its counters
//   - listener.go, accept.go, sharedport.go: accepting in a goroutine, on the loop, and from the port of all sites
//   - gate.go, admission.go, header.go: limits on clients, and the PROXY protocol
//   - place.go, wait.go: a connection's states until a target takes it
//   - handoff.go, relay.go, tracked.go: to a local worker
//   - forward.go, incoming.go: to and from a peer; package forward has the protocol
//   - backlog.go, silence.go, rescue.go: workers that are dialed and accept nothing
//   - direct.go, group_linux.go, selector_linux.go, recover_linux.go: workers that accept by themselves
//   - shortage.go, loglimit.go: missing resources, and how often the log reports them
package tcp
