// Package supervisor runs this node's worker processes. It starts them, detects readiness, restarts them when they die, replaces them on a
// new release, passes their output to package logs, and stops them without leaving processes behind.
//
// It decides nothing about how many workers there should be (node/workers/reconcile does) nor where connections go (balancer does). It and
// tool are the only packages that start processes.
//
// The order that everything here serves: a worker is taken out of the routing before it is told to stop, and is told to stop only
// when its connections are done or the drain deadline has passed. Because one process knows the workers and the routing, there is
// no delay to tune.
//
// Concurrency: each slot (one place for a worker of an app) is one goroutine that owns its processes; all others send it commands and
// read published snapshots. Processes are forked by the keeper, a process of its own, which outlives the node: a worker lives on when
// the node dies or is replaced, and is taken over by the next.
//
// Errors: Start errors come back through Status, as a worker that failed; nothing here ends the node.
//
// Read supervisor.go and spec.go, then:
//   - a slot: slotstate.go, slotevents.go, slotstart.go and slotexit.go (its state machine), slot.go and slotactions.go (what runs it)
//   - a worker: worker.go, launch.go, startup.go, handler.go, health.go, standby.go, routing.go, retire.go and exitpolicy.go
//   - the program behind a launcher: servingprocess.go and envfile.go
//   - automatic replacements: monitor.go, rounds.go, heartbeats.go and jobs.go, with the package policy
//   - upgrades: record.go, inactiveslots.go and adopt.go
//   - ports that the node does not have: portconflict.go, fallback.go, uncaught.go, unsupported.go and exposed.go
package supervisor
