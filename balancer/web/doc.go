// Package web is the HTTP reverse proxy: it routes each request to a local worker or a peer node and streams bodies in both directions.
// Package tcp, by contrast, balances whole connections. Both run on the event loops of package relay. This package opens no sockets; the
// caller supplies client connections and a Dialer. A request that cannot be served gets an error status and a line of text.
//
// A shard holds all connection state of one event loop. An exchange is one request and its response. It holds a claim (a reservation in the
// balancer) on its target, a worker or peer, and has exclusive use of an upstream connection, which is pooled afterwards. A location is a
// part of a site with its own rules, as in NGINX.
//
// Concurrency: Engine's methods may be called from any goroutine. Everything else runs on the event loops and does not block. Requests wait
// for capacity in the balancer's queue, and peers are dialed in goroutines; both call back into the loop.
//
// Read the files in this order:
//   - engine.go, client.go: the engine and client connections
//   - table.go, pathprefix.go, route.go, pathforms.go, locations.go: finding a request's site and restrictions
//   - policy.go, trust.go, limit.go, rules.go, redirect.go, basicauth.go: per-site rules
//   - exchange.go, pool.go, request.go, headers.go, body.go: one request and its states
//   - dispatch.go, cookie.go, canary.go, files.go, upstream.go, idle.go, dials.go: picking a target and connecting to it
//   - stored.go, hashed.go, kept.go, pages.go, terms.go, ownrequest.go: answering in place of a worker
//   - receipts.go, outcome.go: feedback to the balancer
//   - response.go, compress.go, localreply.go, upgrade.go: the response
//   - causes.go, routecount.go, accesslog.go: statistics and logging
//   - session.go, grpc.go: HTTP/2 with clients and with workers
//   - handover.go: requests that reach a process which an upgrade has replaced
package web
