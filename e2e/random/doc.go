// Package random tries features in combination: it draws operations and faults from a seed, carries them out on three servers on which every feature of the manual is
// in use, with clients that count each request, and looks after each one whether all that is promised still holds. What fails is printed as lines that can be
// replayed, and cut down to the fewest that still fail.
//
// To add a feature, add a row to features in features.go; to add an operation or a fault, one to operations in verbs.go, servers.go or faults.go.
//
// Concurrency: one goroutine carries out the steps; the clients' goroutines meet it only in clients.go.
//
// Read step.go (what is drawn), state.go (what should be), features.go, addresses.go, card.go, external.go, guarded.go, notes.go, operators.go and
// several.go (single features), operation.go and the tables that it names, clients.go and visits.go (counting), invariants.go, processes.go and
// leftovers.go (what must hold), world.go (one run), attempt.go and shrink.go (runs again).
package random
