package cli

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/portable/api"
)

func TestFollowedEventsAreShownOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		event := func(id string, age time.Duration) api.Event {
			return api.Event{ID: id, Text: "<" + id + ">", Time: begun.Add(-age)}
		}
		first := []api.Event{event("old", time.Minute), event("shown", 0)}
		later := append([]api.Event{event("late", 9*time.Minute), event("ahead", -time.Hour)}, first...)
		client := pipedClient(t, api.OpEvents.Handle(func(_ context.Context, _ api.Request, q api.EventQuery) ([]api.Event, error) {
			second := time.Since(begun) / time.Second
			if q.Lines != api.MaxEvents || (second > 0 && !q.Since.Equal(begun.Add(-10*time.Minute))) {
				t.Errorf("second %d: got the query %+v", second, q)
			}
			switch second {
			case 0, 1:
				return first, nil
			case 2, 3, 6:
				return nil, api.Errorf(api.CodeFailed, "", "no answer")
			}
			return later, nil
		}))
		ctx, cancel := context.WithTimeout(t.Context(), 7500*time.Millisecond)
		defer cancel()
		term := offline(t)
		if err := new(target).showEvents(ctx, term.console, client, api.EventQuery{Lines: 1}, true); err != nil {
			t.Error(err)
		}
		for id, want := range map[string]int{"<old>": 0, "<shown>": 1, "<late>": 1, "<ahead>": 1} {
			if got := strings.Count(term.out.String(), id); got != want {
				t.Errorf("%s is shown %d times, want %d", id, got, want)
			}
		}
		if got := strings.Count(term.errs.String(), "trying again"); got != 2 {
			t.Errorf("got %q, want one line for each of two outages", term.errs)
		}
	})
}

func TestSetWaitsForTheOwnersOfAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		vacant := api.Status{Addresses: []api.AddressStatus{{Address: "192.0.2.1", State: api.AddressVacant}},
			Warnings: []api.Warning{{Subject: "192.0.2.1", What: "for 192.0.2.1 no rights"}, {What: "for 192.0.2.10 no interface"}}}
		with := func(a api.AddressStatus) api.Status {
			a.Address, a.MAC = "192.0.2.1", "mac"
			return api.Status{Addresses: []api.AddressStatus{a}}
		}
		for want, then := range map[string]api.Status{
			"has no owner\n  for 192.0.2.1 no rights": vacant,
			"on a (eth1)": with(api.AddressStatus{State: api.AddressOwned, Node: "a", Interface: "eth1"}),
			"on a server that does not respond (mac)": with(api.AddressStatus{State: api.AddressOwned}),
			"on a foreign machine (mac)":              with(api.AddressStatus{State: api.AddressForeign}),
		} {
			term, begun := offline(t), time.Now()
			client := pipedClient(t, always(api.OpSet, api.Change{}), always(api.OpStatus, vacant, vacant, vacant, then))
			err := new(target).set(t.Context(), term.console, client, map[string]string{"address": "192.0.2.1"})
			if got := term.errs.String(); got != "\n192.0.2.1 "+want+"\n" || err != nil {
				t.Errorf("got %q, %v, want %q", got, err, want)
			}
			if took := time.Since(begun); (took >= 3*time.Second) != (then.Warnings != nil) || took > 4*time.Second {
				t.Errorf("%s: it took %v", want, took)
			}
		}
	})
}

func TestDrainWaitsForTheWorkersOfItsServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		onA, onB := []api.WorkerStatus{{Node: "a"}, {Node: "b"}}, []api.WorkerStatus{{Node: "b"}}
		for _, indexes := range [][2]uint64{{6, 7}, {7, 6}} { // one of the two servers has not applied the drain yet
			status := api.Status{Index: indexes[0], Members: []api.MemberStatus{{Node: "a", AppliedIndex: indexes[1]}}}
			routes := []api.Route{always(api.OpDrain, api.Change{Index: 7}), always(api.OpStatus, status)}
			mockTerm(t, append(routes, always(api.OpWorkers, onA, onB))...).check(t, "drain a", exitDone, "a runs no workers")
			mockTerm(t, append(routes, always(api.OpWorkers, onA))...).check(t, "drain a -wait 30ms", exitFailed, "workers on a end when")
		}
	})
}
