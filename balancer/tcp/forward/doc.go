// Package forward passes client connections to other servers. It is independent of listeners and workers.
//
// A stream is a connection between two nodes that is reused for one client connection after another. A node sends a request on an idle
// stream, and the peer gives one of three responses:
//   - accepted: the stream carries the client connection until it ends, then becomes idle;
//   - refused: the stream becomes idle;
//   - queued: the peer's worker is busy, and one of the other responses follows.
//
// The client's bytes stay in its socket until the peer accepts. Packages handshake and relay define the wire format.
//
// Ownership: a Request ends exactly once, with a Stream or an error. The caller owns the Stream until Carry or Close, and an Incoming until
// Accept or Refuse.
//
// Concurrency: any goroutine may call any method. An event loop calls Client and Options.Place, so they must not block.
//
// Read request.go (a request and its states), pool.go (idle streams), dials.go (the dial limit), waiters.go (the queue for streams),
// stream.go (the requesting end), serve.go (the responding end).
package forward
