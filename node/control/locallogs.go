package control

import (
	"context"
	"fmt"
	"regexp"
	"time"

	"meshnode/node/api"
	prints "meshnode/node/logs"
)

// localLogs reads the output of this node's own workers. Where it is followed, a KindNow stands between the past and what comes.
func (c *output) localLogs(ctx context.Context, q api.LogQuery, emit func(api.LogLine) error) error {
	want := prints.Query{Apps: q.Apps, Worker: q.Worker, Stream: q.Stream, Lines: q.Lines, Since: q.Since, Follow: q.Follow,
		Until: q.Until, Around: q.Around}
	if q.Grep != "" {
		re, err := regexp.Compile(q.Grep)
		if err != nil {
			return api.Errorf(api.CodeInvalid, "", "the pattern is no regular expression: %v", err)
		}
		want.Grep = re
	}
	if q.Progress {
		want.Progress = c.searching(q, emit)
	}
	return c.sup.Logs().Read(ctx, want, func(l prints.Line) error { return emit(c.logLine(l)) })
}

// maxPreviews is how many matches a node shows before its search has ended.
const maxPreviews = 5

// searching returns what reports on a long search: its newest matches, and how far it is.
func (c *output) searching(q api.LogQuery, emit func(api.LogLine) error) func(prints.Progress) error {
	shown := 0
	return func(p prints.Progress) error {
		for ; q.Grep != "" && shown < min(len(p.Found), maxPreviews); shown++ {
			line := c.logLine(p.Found[shown])
			line.Kind = api.KindPreview
			if err := emit(line); err != nil {
				return err
			}
		}
		text := "waits for other searches to end"
		if p.Total > 0 {
			text = fmt.Sprintf("%d%% searched, %d found", min(100*p.Done/p.Total, 99), len(p.Found))
		}
		return emit(api.LogLine{Time: time.Now().UTC(), Node: c.cluster.Node, Kind: api.KindProgress, Text: text})
	}
}

// tendLocal carries out an order on this node's own workers.
func (c *output) tendLocal(_ context.Context, _ api.Request, o api.Order) (api.None, error) {
	switch o.What {
	case api.OrderFlush:
		return api.None{}, c.sup.Logs().Flush(o.App)
	case api.OrderReopen:
		return api.None{}, c.sup.Logs().Reopen(o.App)
	case api.OrderReset:
		c.sup.ResetRestarts(o.App)
		c.plane.ResetPrimaries(o.App) // not for all apps at once: that is no decision about a database
		return api.None{}, nil
	case api.OrderSignal:
		if err := c.sup.Signal(o.App, o.Signal); err != nil {
			return api.None{}, api.Errorf(api.CodeInvalid, "", "%v", err)
		}
		return api.None{}, nil
	}
	return api.None{}, api.Errorf(api.CodeInvalid, "", "nothing is known of the order %q", o.What)
}

func (c *output) logLine(l prints.Line) api.LogLine {
	out := api.LogLine{Time: l.Time, Node: c.cluster.Node, App: l.App, Worker: l.Worker, Stream: l.Stream, Text: l.Text, Dropped: l.Dropped}
	switch {
	case l.Now:
		out.Kind = api.KindNow
	case l.Dropped > 0:
		out.Kind = api.KindDropped
	}
	return out
}
