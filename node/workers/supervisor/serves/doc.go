// Package serves decides whether a healthy worker should get connections, and resets its connections when it no longer should. A worker
// that gets none, such as a database replica, is on standby. An instance is one copy of the checked program. A check yields yes, no, or an
// inconclusive result. An instance is cut off if a network partition could hide a failover from it.
//
// Concurrency: one goroutine calls Monitor.Run; all other Monitor methods are safe for concurrent use.
//
// Errors: the error of a Check is shown to operators as the reason for the standby.
//
// Read monitor.go (a worker's state), results.go (check results), evaluator.go (their effects), the checks in check.go (URL), command.go,
// tcp.go and database.go (with postgres.go, mariadb.go, redis.go, sentinel.go and login.go), then sockets.go (open connections).
package serves
