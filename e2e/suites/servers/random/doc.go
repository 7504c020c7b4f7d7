// Package random tests features in combination. It draws a sequence of steps (operations and faults) from a seed and runs it on three
// servers that use every feature of the manual, while clients track each request. After each step it checks all invariants. A failing
// sequence is shrunk to the fewest steps that still fail, and printed in a form that can be replayed.
//
// To add a feature, add a row to features in features.go. To add an operation or a fault, add a row to the table in verbs.go, servers.go or
// faults.go.
//
// Concurrency: one goroutine runs the steps; it shares state with the clients' goroutines only in clients.go and ledger.go.
//
// Read step.go (sequences), state.go (the expected state), features.go, addresses.go, card.go, external.go, guarded.go, notes.go,
// operators.go and several.go (single features), operation.go and the tables that it names, clients.go, visits.go, silent.go and
// messages.go (clients), invariants.go, ledger.go, processes.go and leftovers.go (checks), world.go (one run), attempt.go and shrink.go
// (reruns).
package random
