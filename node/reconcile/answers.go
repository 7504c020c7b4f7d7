package reconcile

import (
	"math"
	"time"
)

// Answered is how many requests the workers of a release have answered, and how many of them with an error of the server's (count).
type Answered struct{ Requests, Failed uint64 }

// fewest is from how many failed requests on an error rate says something (count).
const fewest = 10

// A finished rollout stays open until its release has given enough answers, but not for long.
const (
	enoughAnswers = 100
	usualWait     = 2 * time.Second
	suspectWait   = 10 * time.Second
)

// Worse reports whether a release fails at clearly more requests than the one before: more than twice as often, and one in a hundred more.
func Worse(now, before Answered) bool { return now.Failed >= fewest && LooksWorse(now, before) }

// LooksWorse is Worse with half as many failures, which is enough for a warning.
func LooksWorse(now, before Answered) bool {
	if now.Failed < fewest/2 || !suspect(now, before) {
		return false
	}
	// The former release may have had so few requests that it missed its usual errors by chance. Three standard deviations rule that out.
	rate, seen := float64(now.Failed)/float64(now.Requests), float64(before.Failed)
	return rate > 0.5 || rate*float64(before.Requests) > seen+3*math.Sqrt(seen+1)
}

func suspect(now, before Answered) bool {
	rate, usual := float64(now.Failed)/float64(max(now.Requests, 1)), float64(before.Failed)/float64(max(before.Requests, 1))
	return rate > 2*usual && rate > usual+0.01
}

// NeedsAnswers reports whether a rollout whose workers are all replaced should wait for more requests. A site without traffic does not.
func NeedsAnswers(now, before Answered, waited time.Duration) bool {
	if now.Failed < fewest && suspect(now, before) {
		return waited < suspectWait
	}
	return now.Requests+before.Requests > 0 && now.Requests < enoughAnswers && waited < usualWait
}
