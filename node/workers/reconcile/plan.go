package reconcile

import (
	"cmp"
	"slices"
)

// Want is what one app should be on this node.
type Want struct {
	App     string
	Workers int // Workers is the number of workers on this node (count).
	Release uint64
	Wave    int // Wave is the most workers that are replaced at a time on this node; 0 means one.
	Stopped bool
	Trial   bool // Trial is set while the release has yet to show on this node that it works: where it does not come up it is refused, and not tried again.
}

// Have is what one slot of an app is on this node.
type Have struct {
	App       string
	Slot      int
	Release   uint64
	Replacing uint64 // Replacing is the release of the successor that is being started, 0 = none.
	Refused   uint64 // Refused is a release that did not come up here, 0 = none.
	Resting   bool   // Resting is set until Refused may be tried again.
	Ready     bool
	Ending    bool // Ending is set while the slot is being emptied.
}

// Kind is the kind of a Step.
type Kind uint8

// The kinds of steps.
const (
	Start   Kind = iota + 1 // Start fills an empty slot.
	Replace                 // Replace brings a slot to the wanted release, in the order that the app asks for.
	Stop                    // Stop drains a slot and empties it.
)

// Step is one thing to do. Steps are idempotent: doing one twice changes nothing.
type Step struct {
	Kind Kind
	App  string
	Slot int
}

// Plan lists the steps from have to want: stops first, then replacements and starts. A rollout goes in waves, and ends
// where a release was refused: the slots that serve stay as they are. Plan of a state that matches is empty.
func Plan(want []Want, have []Have) []Step {
	byApp := make(map[string][]Have)
	for _, h := range have {
		byApp[h.App] = append(byApp[h.App], h)
	}
	var steps []Step
	wanted := make(map[string]bool, len(want))
	for _, w := range want {
		wanted[w.App] = true
		slots := byApp[w.App]
		steps = append(steps, surplus(w, slots)...)
		if !w.Stopped {
			steps = append(steps, firstAlone(w, slots, append(rollout(w, slots), missing(w, slots)...))...)
		}
	}
	for app, slots := range byApp {
		if !wanted[app] {
			steps = append(steps, surplus(Want{App: app, Stopped: true}, slots)...)
		}
	}
	slices.SortFunc(steps, func(a, b Step) int {
		return cmp.Or(cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.App, b.App), cmp.Compare(a.Slot, b.Slot))
	})
	return steps
}

// AtRest reports whether the slots of an app are as wanted, and stay so by themselves: the supervisor restarts a worker
// in its slot and with its release.
func AtRest(w Want, slots []Have) bool {
	if w.Stopped {
		return len(slots) == 0
	}
	return len(slots) == w.Workers && !slices.ContainsFunc(slots, func(h Have) bool {
		return h.Slot >= w.Workers || h.Release != w.Release || h.Replacing != 0 || !h.Ready || h.Ending
	})
}

func surplus(w Want, slots []Have) []Step {
	var steps []Step
	for _, h := range slots {
		if !h.Ending && (w.Stopped || h.Slot >= w.Workers) {
			steps = append(steps, Step{Stop, w.App, h.Slot})
		}
	}
	return steps
}

func missing(w Want, slots []Have) []Step {
	filled := make(map[int]bool, len(slots))
	for _, h := range slots {
		filled[h.Slot] = true // an ending slot is filled until it is empty
	}
	var steps []Step
	for i := range w.Workers {
		if !filled[i] {
			steps = append(steps, Step{Start, w.App, i})
		}
	}
	return steps
}

// growth is how many workers, or servers, may change for each one that has proved the release.
const growth = 3

// firstAlone limits the steps of a release on trial to one worker, until that one is ready.
func firstAlone(w Want, slots []Have, steps []Step) []Step {
	switch {
	case !w.Trial || slices.ContainsFunc(slots, func(h Have) bool { return h.Release == w.Release && h.Ready }):
		return steps
	case slices.ContainsFunc(slots, func(h Have) bool {
		return !h.Ending && (h.Release == w.Release || h.Replacing == w.Release || h.Refused == w.Release)
	}):
		return nil
	}
	return steps[:min(len(steps), 1)]
}

// rollout returns the replacements that may begin now: at once every outdated slot that takes no clients, and of the others as many as
// the wave has room for. Where a release on trial was refused there is none: an outdated slot that is down for the moment
// comes back with what is known to work. Any other release is known to work, or wanted whatever becomes of it, and is tried again.
func rollout(w Want, slots []Have) []Step {
	slices.SortFunc(slots, func(a, b Have) int { return cmp.Compare(a.Slot, b.Slot) })
	var steps, serving []Step
	busy, proven := 0, 0
	for _, h := range slots {
		switch {
		case h.Ending || h.Slot >= w.Workers:
		case h.Refused == w.Release && h.Release != w.Release && w.Trial:
			return nil
		case h.Refused == w.Release && h.Release != w.Release && h.Resting: // the others need not wait for it
		case h.Replacing == w.Release:
			busy++
		case h.Release == w.Release && h.Replacing != 0: // the release that its successor is of was taken back
			steps = append(steps, Step{Replace, w.App, h.Slot})
			busy++
		case h.Release == w.Release && h.Ready:
			proven++
		case h.Release == w.Release:
			busy++
		case !h.Ready || h.Replacing != 0:
			steps = append(steps, Step{Replace, w.App, h.Slot})
			busy++
		default:
			serving = append(serving, Step{Replace, w.App, h.Slot})
		}
	}
	room := max(min(w.Wave, growth*proven), 1) - busy
	return append(steps, serving[:max(min(room, len(serving)), 0)]...)
}
