// Package supervisor runs the worker processes of this node: it starts them, knows when they are ready, starts them again when they
// die, replaces them one by one on a new release, has their output kept, and ends them so that nothing of theirs is left behind.
//
// It decides nothing about how many workers there should be (node/reconcile does) nor where connections go (balancer does). It and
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
// Read supervisor.go (slots by app), spec.go (what a worker is started with), slotstate.go (a slot's state machine), slotevents.go,
// slotstart.go and slotexit.go (its transitions), slot.go and slotactions.go (what runs it),
// retire.go (how a worker is ended), process.go, baggage.go and environ.go (how one process is started), watch.go (its life and end), adopt.go (taking
// over, handing over), minder.go, rounds.go, health.go, memory.go and files.go (automatic replacements), notify.go (when it is
// ready), rise.go (the way to readiness), held.go (ports that another program holds), uncaught.go (workers that bind ports themselves), backoff.go,
// healthgrpc.go (gRPC checks), embedded.go (workers inside the node), exposed.go (ports open to the network), output.go (what it writes), tend.go,
// metrics.go. Packages of their own are cgroup (what holds all that a worker starts), procfs (where processes listen, what was left behind), clock,
// globs (which files are watched), and tool (programs that are no workers). routing.go keeps a worker's place in the routing;
// heartbeats.go takes blocked workers out of it; standby.go and package serves
// keep connections from a healthy worker that must not get any.
package supervisor
