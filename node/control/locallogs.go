package control

import (
	"context"
	"fmt"
	"regexp"
	"sync"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/secrets"
	prints "meshnode/node/workers/logs"
)

// handleLocalLogs streams the output of this node's workers. In follow mode, a KindNow line separates past lines from live ones.
func (c *output) handleLocalLogs(ctx context.Context, q api.LogQuery, emit func(api.LogLine) error) error {
	query := prints.Query{Apps: q.Apps, Worker: q.Worker, Stream: q.Stream, Lines: q.Lines, Since: q.Since, Follow: q.Follow,
		Until: q.Until, Around: q.Around, MarksCut: q.MarksCut}
	if q.Grep != "" {
		re, err := regexp.Compile(q.Grep)
		if err != nil {
			return api.Errorf(api.CodeInvalid, "", "the pattern is not a valid regular expression: %v", err)
		}
		query.Grep = re
	}
	mask := c.newLogMask()
	query.HasSecret = func(l prints.Line) bool { return mask(l.App, l.Text) != l.Text }
	send := emit
	emit = func(line api.LogLine) error {
		line.Text = mask(line.App, line.Text)
		return send(line)
	}
	if q.Progress {
		query.Progress = c.newSearchReporter(q, emit)
	}
	return c.sup.Logs().Read(ctx, query, func(l prints.Line) error { return emit(c.toLogLine(l)) })
}

// newLogMask hides what the logs' writers could not: values that became secrets later, and those in the URLs of an access log.
func (c *output) newLogMask() func(app, text string) string {
	var mu sync.Mutex // guards masks
	masks := make(map[string]*secrets.Mask)
	return func(app, text string) string {
		mu.Lock()
		mask, isKnown := masks[app]
		if !isKnown {
			mask = c.newMask(app)
			masks[app] = mask
		}
		mu.Unlock()
		return string(mask.Apply([]byte(text)))
	}
}

const maxPreviews = 5

func (c *output) newSearchReporter(q api.LogQuery, emit func(api.LogLine) error) func(prints.Progress) error {
	shown := 0
	return func(p prints.Progress) error {
		for ; q.Grep != "" && shown < min(len(p.Found), maxPreviews); shown++ {
			line := c.toLogLine(p.Found[shown])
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

func (c *output) handleLocalCommand(_ context.Context, _ api.Request, cmd api.Order) (api.None, error) {
	switch cmd.What {
	case api.OrderFlush:
		return api.None{}, c.sup.Logs().Flush(cmd.App)
	case api.OrderReopen:
		return api.None{}, c.sup.Logs().Reopen(cmd.App)
	case api.OrderReset:
		c.sup.ResetRestarts(cmd.App)
		c.plane.ResetPrimaries(cmd.App) // lets replaced database primaries serve again; deliberately a no-op unless an app is named
		return api.None{}, nil
	case api.OrderSignal:
		if err := c.sup.Signal(cmd.App, cmd.Signal); err != nil {
			return api.None{}, api.Errorf(api.CodeInvalid, "", "%v", err)
		}
		return api.None{}, nil
	}
	return api.None{}, api.Errorf(api.CodeInvalid, "", "nothing is known of the order %q", cmd.What)
}

func (c *output) toLogLine(l prints.Line) api.LogLine {
	out := api.LogLine{Time: l.Time, Node: c.cluster.Node, App: l.App, Worker: l.Worker, Stream: l.Stream, Text: l.Text, Dropped: l.Dropped}
	switch {
	case l.Now:
		out.Kind = api.KindNow
	case l.IsCut:
		out.Kind = api.KindCut
	case l.Dropped > 0:
		out.Kind = api.KindDropped
	}
	return out
}
