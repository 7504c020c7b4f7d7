// Package tick aligns periodic timers, so that an idle process wakes up less often.
//
// Concurrency: it has no state.
package tick
