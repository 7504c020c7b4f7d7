// Package api is the control API of a node: HTTP with JSON bodies, served to the operator on a Unix socket and to the
// other nodes on the api streams of the peer port, and the client for both.
//
// It is not the place where anything is decided: every operation is one row in operations.go, and whoever answers it binds a function to that row. It knows no
// cluster, no workers and no sockets but the listener it is given.
//
// The two sides never mix: a Server answers the routes that it is given, those of operators or those of peers. "all" in place of an app's name is refused: the
// command line spells it out, one change per app, so that each has its own answer.
//
// The operators' side knows who asks: the user at the socket, by the kernel's word, or an operator of a certificate, who may do what the operation's row says and
// nothing else. What changes something is recorded with its outcome before it is answered; values of variables never are.
//
// Concurrency: Server and Client are safe for concurrent use. Handlers are called from many goroutines at once.
//
// Errors: what a handler returns as *Error reaches the client's caller as an equal *Error, found with errors.As; any
// other error arrives with the code "failed" and its text, so handlers must keep secrets out of error texts. Errors of
// reaching the node at all are returned wrapped and are no *Error.
//
// Bounds: request bodies up to 1 MiB, at most 256 connections, 5 s for a request's header, 10 s for its body, 60 s for
// its answer (a line, where logs are followed).
//
// Files in reading order: operations.go (what there is), request.go, messages.go and description.go (what travels), scope.go (requests about some apps),
// findings.go, traffic.go and events.go (how it goes),
// addresses.go (floating addresses), errors.go, caller.go and access.go (callers and their roles), server.go (life and bounds), audit.go (what is kept of
// changes), attempt.go (verbs that are refused early), stream.go (log lines), filled.go,
// session.go, sessionclient.go and frames.go (processes with their streams), tasks.go (exec and builds),
// client.go, admit.go, keys.go, operators.go, certificates.go, releases.go, rescue.go,
// outdated.go (servers that are too old), routes.go, jobs.go, explain.go and order.go (one subject each), limit.go (bound on connections),
// format.go, version.go, metrics.go.
package api
