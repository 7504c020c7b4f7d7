package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/fnv"
	"io"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
)

const defaultLogLines = 15

// logFlags are the flags of logs.
type logFlags struct {
	*target
	query        api.LogQuery
	node         *string
	out, errs    bool
	access       bool
	raw          bool
	stamped      bool
	lines        int
	since, until sinceFlag
	stay         bool
	isOnTerminal bool
}

func logsVerb() verb {
	return verb{
		name: "logs", aliases: []string{"log"}, args: "[app]...", brief: "show what workers print, on every server",
		more: []string{
			"Lines are in time order. Each begins with its app, worker and server; the worker is * if",
			"several share one file.",
		},
		examples: []string{"meshnode logs api", "meshnode logs -f -err api", "meshnode logs -since 10m -grep 'timeout|refused'", "meshnode logs -lines 100 -node web-2"},
		declare: func(fs *flag.FlagSet) action {
			f := declareLogs(fs)
			return func(ctx context.Context, c *console, in input) error {
				query := f.ask(in)
				if query.Follow && (query.Around > 0 || !query.Until.IsZero()) {
					return usagef("-until and -around are for past lines; leave out -follow")
				} else if query.Around > 0 && query.Grep == "" {
					return usagef("-around shows the lines around a match; add -grep")
				} else if !query.Until.IsZero() && query.Until.Before(query.Since) {
					return usagef("-until is before -since")
				}
				return f.with(c, func(client *api.Client) error { return f.print(ctx, c, client, query) })
			}
		},
	}
}

func declareLogs(fs *flag.FlagSet) *logFlags {
	f := &logFlags{target: declareTarget(fs), node: declareNode(fs), lines: -1}
	fs.BoolVar(&f.query.Follow, "f", false, appfile.AliasUsage+"follow")
	fs.BoolVar(&f.query.Follow, "follow", false, "follow new lines until Ctrl-C")
	fs.BoolVar(&f.stay, "nostream", false, "do not follow new lines, even with -follow")
	fs.Var(countFlag{&f.lines}, "n", appfile.AliasUsage+"lines")
	fs.Var(countFlag{&f.lines}, "lines", "`n` number of past lines to show (default 15; with -since: all)")
	fs.BoolVar(&f.out, "out", false, "only standard output")
	fs.BoolVar(&f.errs, "err", false, "only standard error")
	fs.BoolVar(&f.access, "access", false, "show requests, for apps with access_log")
	fs.Var(&f.since, "since", "`when` start at this time: 10m, 7d, 03:00, yesterday, or a date")
	fs.StringVar(&f.query.Grep, "grep", "", "`pattern` only lines that match this regular expression")
	fs.Var(&f.until, "until", "`when` end at this time")
	fs.Var(countFlag{&f.query.Around}, "around", "`n` with -grep: also n lines before and after each match")
	fs.Var(countFlag{&f.query.Around}, "C", appfile.AliasUsage+"around")
	fs.StringVar(&f.query.Worker, "worker", "", "`n` only workers with this number")
	fs.BoolVar(&f.raw, "raw", false, "omit the app, worker and server from each line")
	fs.BoolVar(&f.stamped, "timestamp", false, "begin each line with its time")
	fs.Bool("format", false, ignoredPM2Usage)
	fs.String("highlight", "", ignoredPM2Usage)
	return f
}

// ask puts the query together.
func (f *logFlags) ask(in input) api.LogQuery {
	q := f.query
	q.Node, q.Since, q.Lines = *f.node, f.since.at, f.lines
	q.Progress, q.Until = q.Grep != "", f.until.rangeEnd(q.Since)
	q.Follow, q.MarksCut = q.Follow && !f.stay, true
	switch {
	case f.access:
		q.Stream = api.StreamAccess
	case f.out && !f.errs:
		q.Stream = api.StreamOut
	case f.errs && !f.out:
		q.Stream = api.StreamErr
	}
	if q.Lines < 0 {
		if q.Lines = min(defaultLogLines*(1+2*q.Around), api.MaxLogLines); !q.Since.IsZero() {
			q.Lines = api.MaxLogLines
		}
	} else if q.Around > 0 { // room for the lines around each match
		q.Lines = min(q.Lines*(1+2*q.Around), api.MaxLogLines)
	}
	if apps := append(slices.Clone(in.args), in.after...); !slices.Contains(apps, allApps) {
		q.Apps = apps
	}
	return q
}

// countFlag is a number of things, from none.
type countFlag struct{ to *int }

func (f countFlag) String() string { return "" }

func (f countFlag) Set(v string) error {
	n, err := strconv.Atoi(v)
	if err != nil || n < 0 {
		return fmt.Errorf("%q is not a valid number of lines", v)
	}
	*f.to = n
	return nil
}

// maxLogNames is how many bytes the names of apps may take in a request. A node reads 16 KiB of its header.
const maxLogNames = 12 << 10

func (f *logFlags) print(ctx context.Context, c *console, client *api.Client, query api.LogQuery) error {
	if len(query.Apps) > 0 {
		var err error
		if query.Apps, err = names(ctx, client, query.Apps); err != nil {
			return err
		}
		if len(url.Values{"app": query.Apps}.Encode()) > maxLogNames {
			return usagef("%d apps are too many to name in one request; name fewer, or none for all apps", len(query.Apps))
		}
	}
	if query.Node != "" {
		status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
		if err != nil {
			return err
		}
		if err := knownNode(status, query.Node); err != nil {
			return err
		}
	}
	f.isOnTerminal = onTerminal(c.out)
	err := f.printPeriod(ctx, c, client, query)
	switch {
	case query.Follow && ctx.Err() != nil: // Ctrl-C is the way to end it
		return nil
	case query.Follow && err == nil:
		return fmt.Errorf("the node stopped sending logs; see: meshnode status")
	}
	return err
}

// errTooLong ends the answer to a query whose period has to be divided.
var errTooLong = errors.New("the period has too many lines for one answer")

// printPeriod prints the lines of a query. An answer has only the newest lines up to a limit, so a longer period is divided where its
// answer begins. Thus no node holds more than one answer.
func (f *logFlags) printPeriod(ctx context.Context, c *console, client *api.Client, query api.LogQuery) error {
	wantsAll := f.lines < 0 && !query.Since.IsZero() && query.Around == 0 // the lines around a match would end with its part
	progress, shown := make(searchProgress), 0
	var cut time.Time
	err := client.ReadLines(ctx, api.OpLogs, query, func(line api.LogLine) error {
		if line.Kind == "" {
			shown++
		}
		if line.Kind == api.KindCut && wantsAll && !line.Time.Equal(query.Until) {
			cut = line.Time
			return errTooLong
		}
		return f.printLine(c, line, progress)
	})
	isCut := err == nil && f.lines < 0 && query.Since.IsZero() && shown == query.Lines
	if isCut && query.Grep != "" {
		c.say("meshnode: these are only the newest matches; for more, add -lines or -since")
	} else if isCut && !query.Follow {
		c.say("meshnode: these are only the newest %d lines; for more, add -lines or -since", shown)
	}
	if cut.IsZero() {
		return err
	}
	if query.Until.IsZero() { // or new lines would fill the newer part again and again
		cut, err = findNewestLine(ctx, client, query, cut)
		if err != nil {
			return err
		}
	}
	older, newer := query, query
	older.Until, older.Follow = cut, false
	newer.Since, newer.Progress = cut.Add(time.Microsecond), false // the unit of a line's time
	err = f.printPeriod(ctx, c, client, older)
	if err != nil || query.Until.IsZero() && !query.Follow {
		return err
	}
	return f.printPeriod(ctx, c, client, newer)
}

// findNewestLine returns its time, which is by the servers' clocks, and at least known.
func findNewestLine(ctx context.Context, client *api.Client, query api.LogQuery, known time.Time) (time.Time, error) {
	query.Lines, query.Follow, query.Progress, query.MarksCut = 1, false, false, false
	err := client.ReadLines(ctx, api.OpLogs, query, func(line api.LogLine) error {
		if line.Kind == "" && line.Time.After(known) {
			known = line.Time
		}
		return nil
	})
	return known, err
}

func (f *logFlags) printLine(c *console, line api.LogLine, progress searchProgress) error {
	switch {
	case line.Kind == api.KindUnreachable:
		c.say("meshnode: %s cannot be reached, its lines are missing: %s", line.Node, line.Text)
		return nil
	case line.Kind == api.KindCut:
		c.say("meshnode: the answer has reached its limit, so lines up to %s may be missing; see them with -since and -until",
			line.Time.Local().Format(time.DateTime))
		return nil
	case line.Kind == api.KindPreview:
		c.say("found: %s %s", line.Time.Local().Format(time.DateTime), logText(line, false))
		return nil
	case line.Kind == api.KindProgress:
		progress.show(c, line)
		return nil
	case f.json:
		return c.encode(line, "")
	case line.Kind == api.KindDropped:
		return c.print("... %d lines dropped on %s: the output was read too slowly", line.Dropped, line.Node)
	}
	text := line.Text
	if !f.raw {
		text = logText(line, f.isOnTerminal)
	}
	if f.stamped {
		text = line.Time.Local().Format(time.DateTime) + " " + text
	}
	if !f.raw || f.isOnTerminal { // otherwise it is for a file or a program
		text = screen.ColouredLine(text)
	}
	return c.write(text + "\n")
}

// searchProgress is when the progress of each node was last shown.
type searchProgress map[string]time.Time

// progressGap is the least time between two lines about one node.
const progressGap = 2 * time.Second

func (p searchProgress) show(c *console, line api.LogLine) {
	if time.Since(p[line.Node]) >= progressGap {
		p[line.Node] = time.Now()
		c.say("%s: %s", line.Node, line.Text)
	}
}

// logText is a line behind the worker that it comes from.
func logText(line api.LogLine, colours bool) string {
	worker := line.Worker
	if worker == "" {
		worker = "*"
	}
	from := fmt.Sprintf("%s|%s@%s |", line.App, worker, line.Node)
	if !colours {
		return from + " " + line.Text
	}
	const off = "\x1b[0m"
	colour := "\x1b[31m" // red
	if line.Stream != api.StreamErr {
		h := fnv.New32a()
		io.WriteString(h, from)
		colour = fmt.Sprintf("\x1b[%dm", 32+h.Sum32()%5) // green to cyan
	}
	text := colour + from + off + " " + line.Text
	if strings.Contains(line.Text, "\x1b") { // a colour of the app's ends with its line
		text += off
	}
	return text
}

// onTerminal reports whether somebody looks at the output as it comes.
func onTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	fi, err := f.Stat()
	return err == nil && fi.Mode()&os.ModeCharDevice != 0
}
