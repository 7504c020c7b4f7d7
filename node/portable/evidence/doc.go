// Package evidence decides how far an app can scale, from its packages and from what its workers do.
//
// Concurrency: all functions are pure.
//
// Read table.go (the rules), packages.go and facts.go (guesses and facts), worker.go and choice.go (from clues to settings), review.go
// (later facts), then messages.go and conflicts.go.
package evidence
