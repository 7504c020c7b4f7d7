package evidence

import (
	"fmt"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Running is what is known of an app's workers at this moment.
type Running struct {
	Seen             api.Observation // of all of them
	Data             []string        // what its project has written on their servers
	Workers, Servers int
	Project          []spec.App
}

// Review says where the running workers contradict how an app is scaled, in either direction. isCertain means that visitors are harmed.
func Review(app spec.App, now Running) (m Message, isCertain bool) {
	isRunning := !app.Stopped && now.Workers != 0
	if !Applies(app) || !isRunning || app.IsObserved() {
		return Message{}, false
	}
	s := app.Scaling
	hasSiblings := len(now.Project) > 1
	stored := s.Clues
	s.Clues = DropHandled(weigh(stored, now.Seen, now.Data), app, now.Project)
	s.Clues = append(s.Clues, filter(stored, func(c spec.Clue) bool {
		// Only the leader's look at a new release covers these.
		needsLeader := isOnDisk(c) ||
			c.Kind == noPort ||
			c.Kind == timers ||
			c.Source == memoryStoreSource
		return c.IsSeen && (needsLeader || !now.Seen.HasReport)
	})...)
	live := app.WithScaling(s)
	if now.Workers == 1 {
		if HasOutgrownChoice(live) && (hasKind(s.Clues, unused) || !HasOutgrownChoice(app)) {
			return DescribeChoice(live, hasSiblings), false
		}
		return Message{}, false
	}
	_, known := Judge(stored)
	conflicts := filter(listConflicts(live, now.Servers), func(c spec.Clue) bool {
		if isOnDisk(c) { // on several servers, the finding split_data says this
			return c.IsSeen && now.Servers == 1 && !slices.Contains(stored, c)
		}
		if c.Kind == ownPages { // no setting makes up for it, so the finding stays
			return true
		}
		areRoomsInUse := c.Kind == rooms && now.Seen.HasStreams
		return now.Seen.HasReport && (!hasKind(known, c.Kind) || areRoomsInUse)
	})
	if len(conflicts) > 0 {
		hasNewRooms := hasKind(conflicts, rooms) && !hasKind(known, rooms)
		isCertain = now.Seen.HasStreams && hasNewRooms && hasKind(stored, cured)
		return describeConflicts(live, conflicts, hasSiblings), isCertain
	}
	return reviewStreams(live, now), false
}

// reviewStreams is for streams that no listed package explains.
func reviewStreams(app spec.App, now Running) Message {
	sharesEvents := (now.Seen.HasBroker && !now.Seen.OnlyCaches) || hasKind(app.Scaling.Clues, sharedRooms)
	if !now.Seen.HasReport || !now.Seen.HasStreams || sharesEvents {
		return Message{}
	}
	return Message{What: fmt.Sprintf("visitors of %s open streams, and its %d workers do not subscribe to Redis, so a stream may miss "+
		"the events of other workers", app.Name, now.Workers),
		Remedy: "if it should get those, " + findKind(rooms).remedy + ", or run one worker: " +
			formatChange(app, len(now.Project) > 1, "-total 1")}
}
