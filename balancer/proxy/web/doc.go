// Package web serves HTTP requests: it reads them from the clients' connections, places each one for itself, on a worker here or on a peer, and passes the answer
// back. Bodies are passed on as they come, in both directions; nothing waits for their end.
//
// It is the second way beside package proxy, which places whole connections, and works on the same event loops (package relay). It opens no sockets: connections are
// given to it, and the ways to workers and peers too.
//
// Ownership: everything of a connection belongs to the shard of one loop. A request is an exchange from its head to the end of its answer, and holds one claim
// on its target meanwhile. A connection to a worker is one exchange's at a time, and waits for the next in between.
//
// Concurrency: Engine's methods may be called from any goroutine; all else is called by the loops, and does not block. A request waits
// for room in the balancer's queue, which calls the loop. The dial to a peer has a goroutine that does so.
//
// Errors: a client whose request cannot be served gets an answer with a status and a line of text.
//
// Files in reading order:
//   - engine.go, client.go: the engine, and a client's connection
//   - table.go, pathprefix.go, route.go, spelling.go, locations.go: which site gets a request, and which guards hold
//   - edge.go, trust.go, limit.go, rules.go, redirect.go, guard.go: a site's rules
//   - exchange.go, request.go, fields.go, body.go: one request and its states
//   - place.go, cookie.go, files.go, upstream.go, idle.go, dials.go: the target, and the connection to it
//   - receipts.go, outcome.go: what the balancer learns of a target: that it has come to a request, and whether it has failed it
//   - answer.go, compress.go, own.go, upgrade.go, causes.go (counts, and why meshnode responds itself), accesslog.go: the answer
//   - session.go, grpc.go: HTTP/2 with clients, and with workers
package web
