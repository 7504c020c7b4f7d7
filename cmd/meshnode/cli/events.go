package cli

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
)

const (
	// With -f, polls overlap by eventsOverlap, so that events that arrive late are still shown.
	eventsPollInterval, eventsOverlap = time.Second, 10 * time.Minute
	defaultEventCount                 = 50
)

func eventsVerb() verb {
	return verb{
		name: "events", args: "[app]", brief: "show what has happened: deploys, crashes, failed servers",
		more: []string{
			"Events survive restarts and the loss of a server. The newest 200 of each kind are kept for",
			"each app, and 4,000 in all. -json prints one object on each line.",
		},
		examples: []string{"meshnode events", "meshnode events -since 12h", "meshnode events api -f"},
		declare: func(fs *flag.FlagSet) action {
			t, lines := declareTarget(fs), -1
			var since sinceFlag
			fs.Var(countFlag{&lines}, "n", "`n` number of events to show (default 50, or all with -since)")
			fs.Var(&since, "since", "`when` start at this time: 10m, 7d, 03:00, yesterday, or a date")
			follow := fs.Bool("f", false, "follow new events until Ctrl-C")
			return func(ctx context.Context, c *console, in input) error {
				q := api.EventQuery{Since: since.at, Lines: lines}
				if len(in.args) > 1 {
					return usagef("give one app, or none for all events")
				} else if len(in.args) == 1 {
					q.App = in.args[0]
				}
				if lines < 0 && since.at.IsZero() {
					q.Lines = defaultEventCount
				} else if lines < 0 {
					q.Lines = api.MaxEvents
				}
				return t.with(c, func(client *api.Client) (err error) {
					// oneNamed resolves an app's ID or short name to its full name.
					if q.App, err = oneNamed(ctx, client, q.App); err != nil {
						return err
					}
					return t.showEvents(ctx, c, client, q, *follow)
				})
			}
		},
	}
}

func (t *target) showEvents(ctx context.Context, c *console, client *api.Client, q api.EventQuery, follow bool) error {
	limit := q.Lines
	if follow { // fetch all existing events, to mark them as seen
		q.Lines = api.MaxEvents
	}
	events, err := api.Ask(ctx, client, api.OpEvents, q)
	switch {
	case err != nil:
		return err
	case len(events) == 0 && q.App != "":
		if _, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, q.App); err != nil {
			return err
		}
	}
	if len(events) == 0 && !follow && !t.json {
		if !c.askWhoIsUnheard(ctx, client, "events") {
			return c.print("the servers that answer know of no event")
		}
		return c.print("nothing has happened")
	}
	if limit == defaultEventCount && len(events) == limit && !follow {
		c.say("meshnode: these are only the newest %d events; for more, add -n or -since", limit)
	}
	if err := t.printEvents(c, events[max(len(events)-limit, 0):]); err != nil || !follow {
		return err
	}
	return t.followEvents(ctx, c, client, q, events)
}

// followEvents polls for new events until ctx ends, even through an outage. Events dated over a minute ahead do not advance q.Since.
func (t *target) followEvents(ctx context.Context, c *console, client *api.Client, q api.EventQuery, batch []api.Event) error {
	seen, failing := make(map[string]time.Time), false
	for {
		for _, e := range batch {
			if seen[e.ID] = e.Time; e.Time.Add(-eventsOverlap).After(q.Since) && e.Time.Before(time.Now().Add(time.Minute)) {
				q.Since = e.Time.Add(-eventsOverlap)
			}
		}
		maps.DeleteFunc(seen, func(_ string, at time.Time) bool { return at.Before(q.Since.Add(-eventsOverlap)) })
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(eventsPollInterval):
		}
		next, err := api.Ask(ctx, client, api.OpEvents, q)
		if err != nil && !failing && ctx.Err() == nil {
			c.say("meshnode: %v; trying again", connect.UnwrapDialError(err))
		}
		failing, batch = err != nil, slices.DeleteFunc(next, func(e api.Event) bool { return !seen[e.ID].IsZero() })
		if err := t.printEvents(c, batch); err != nil {
			return err
		}
	}
}

func (t *target) printEvents(c *console, events []api.Event) (err error) {
	for _, e := range events {
		if t.json {
			err = c.encode(e, "")
		} else {
			prefix := fmt.Sprintf("%s UTC  %-11s  ", e.Time.UTC().Format(time.DateTime), screen.Line(e.Kind))
			err = c.printText(layout.WrapAfter(prefix, screen.Line(e.Text), c.width))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
