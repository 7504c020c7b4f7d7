package cli

import (
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// compared is what a policy compares: the least has the connection.
type compared struct {
	column string // over the figures
	short  string // the same among the last connections
	meant  string // one line about it
	figure func(api.Candidate) string
}

func comparedBy(policy string) compared {
	score := func(c api.Candidate) string { return fmt.Sprintf("%.2f", c.Score) }
	switch spec.Policy(policy) {
	case spec.PolicyRoundRobin:
		return compared{">TURN", "turn", "TURN: the lowest is next; each connection adds 1/WORKERS to its node's turn", score}
	case spec.PolicyLeastConnections:
		return compared{">EACH", "per worker", "EACH: this node's open connections plus this one, per worker; the lowest wins", score}
	case spec.PolicyRandom:
		return compared{">SCORE", "score", "SCORE: random for each connection; the lowest wins", score}
	case spec.PolicyHash:
		return compared{">SCORE", "score", "SCORE: a hash of the client's address and the node's name; the lowest wins", score}
	}
	return compared{">EXPECTED", "expected", "", func(c api.Candidate) string { return figureTime(c.Expected) }}
}

func explanationText(e api.Explanation) string {
	var b strings.Builder
	by, d := comparedBy(e.Policy), e.Next
	fmt.Fprintf(&b, "%s on %s, policy %s\n\n", e.App, e.Node, e.Policy)
	b.WriteString(wrapped("the next connection goes "+placedText(d)+": "+d.Reason, 2))
	if spec.Policy(e.Policy) == spec.PolicyHash && d.Client == "" {
		b.WriteString("(for a client without an address; to set one: -client 10.1.2.3)\n")
	}
	b.WriteString("\n" + consideredTable(d, by) + "\n" + wrapped(marginsText(e, by), 0))
	if e.Direct > 0 {
		b.WriteString(wrapped(layout.Plural(e.Direct, "connection")+
			" open here went directly to workers: balancing is skipped while this server has room for more", 0))
	}
	for _, h := range e.Hung {
		b.WriteString(wrapped(fmt.Sprintf("worker %s here has hung for %s, and is used only as a last resort: %s", h.Worker,
			figureTime(h.For), h.Reason), 0))
	}
	for _, s := range e.Suspects {
		name := "the server " + s.Node
		if s.Worker != "" {
			name = "worker " + s.Worker + " here"
		}
		b.WriteString(wrapped(fmt.Sprintf("%s is a suspect, and gets almost no requests: %.0f %% of its recent ones failed, "+
			"against %.0f %% elsewhere", name, 100*s.Failed, 100*s.Usual), 0))
	}
	if len(e.Last) > 0 {
		b.WriteString("\nrecent decisions, newest first (UTC; the age of each load report in brackets):\n")
	}
	for _, d := range e.Last {
		at := d.Time.Format("  15:04:05.000  ")
		text := strings.TrimSpace(d.Client+" went "+placedText(d)) + ": " + d.Reason
		b.WriteString(wrapped(at+text, utf8.RuneCountInString(at)))
		if text := comparedText(d, comparedBy(d.Policy)); text != "" {
			b.WriteString(wrapped(strings.Repeat(" ", len(at))+text, utf8.RuneCountInString(at)))
		}
	}
	return b.String()
}

// consideredTable is the figures of all nodes; the one that has the connection is marked.
func consideredTable(d api.Decision, by compared) string {
	t := layout.NewTable("NODE", "STATE", ">WORKERS", ">OPEN", ">LONG", ">FREE", ">SERVICE", by.column, ">AGE", ">RTT")
	for _, c := range d.Considered {
		free, figure, state := "-", "-", stateText(c)
		if c.Here && d.Kind == api.PlacedHere || d.Kind == api.PlacedThere && c.Node == d.Target && c.State != "silent" {
			state = "chosen"
		}
		if c.Free >= 0 {
			free = fmt.Sprint(c.Free)
		}
		if c.Compared || by.meant == "" {
			figure = by.figure(c)
		}
		if c.Workers == 0 {
			t.Row(nodeText(c), state, "0", "-", "-", "-", "-", "-", ageText(c), measuredText(c.Distance))
			continue
		}
		t.Row(nodeText(c), state, decimal(c.Workers), decimal(c.Open), decimal(c.Long), free, measuredText(c.Service), figure, ageText(c),
			measuredText(c.Distance))
	}
	return t.String()
}

// marginsText says what the figures of the table mean, and what is added to them.
func marginsText(e api.Explanation, by compared) string {
	d, text := e.Next, by.meant
	if text == "" {
		text = fmt.Sprintf("median service %s, hop to another node %s, margin %s", figureTime(d.Median), figureTime(d.Hop),
			figureTime(d.Margin))
		for _, c := range d.Considered {
			if c.OtherZ {
				text += fmt.Sprintf(", to another zone %s more", figureTime(d.ZoneMargin))
				break
			}
		}
	}
	if d.Waiting > 0 {
		text += fmt.Sprintf("; %d waiting here", d.Waiting)
	}
	return text
}

// placedText says where a connection goes, or went.
func placedText(d api.Decision) string {
	switch d.Kind {
	case api.PlacedHere:
		worker, _, _ := strings.Cut(d.Target, "#")
		return "to worker " + worker + " here"
	case api.PlacedThere:
		return "to " + d.Target
	}
	return "nowhere yet"
}

// comparedText lists what was compared about a past connection. Where there was nothing to choose from it says nothing.
func comparedText(d api.Decision, by compared) string {
	var parts []string
	for _, c := range d.Considered {
		name, old := c.Node, " ("+ageText(c)+")"
		if c.Here {
			name, old = "here", ""
		}
		switch {
		case c.State != "free":
			parts = append(parts, name+" "+c.State)
		case len(d.Considered) > 1:
			parts = append(parts, name+" "+by.figure(c)+old)
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return by.short + ": " + strings.Join(parts, ", ")
}

func nodeText(c api.Candidate) string {
	if c.Here {
		return c.Node + " (here)"
	}
	return c.Node
}

func stateText(c api.Candidate) string {
	text := c.State
	if c.Compared && text == "free" {
		text = "compared"
	}
	if c.Ejected > 0 {
		text += " for " + figureTime(c.Ejected)
	}
	if c.OtherZ {
		text += ", other zone"
	}
	return text
}

func ageText(c api.Candidate) string {
	if c.Here {
		return "-"
	}
	age := time.Duration(c.Age * float64(time.Second))
	if age > time.Minute {
		return layout.HumanDuration(c.Age)
	}
	return age.Round(time.Millisecond).String()
}

func measuredText(seconds float64) string {
	if seconds == 0 {
		return "-"
	}
	return figureTime(seconds)
}

func decimal(f float64) string { return strings.TrimSuffix(fmt.Sprintf("%.1f", f), ".0") }

// figureTime shows a time of microseconds to minutes in three or four digits.
func figureTime(seconds float64) string {
	d := time.Duration(seconds * float64(time.Second))
	switch {
	case d < time.Millisecond:
		return d.Round(time.Microsecond).String()
	case d < 100*time.Millisecond:
		return d.Round(10 * time.Microsecond).String()
	}
	return d.Round(time.Millisecond).String()
}

// textWidth is how wide a text may be (columns).
const textWidth = 80

// wrapped breaks a text between words so that it fits the screen; all lines but the first begin with so many spaces. A line end is added.
func wrapped(text string, indent int) string {
	var b strings.Builder
	text = strings.TrimRight(text, " ")
	for utf8.RuneCountInString(text) > textWidth {
		at := strings.LastIndexByte(string([]rune(text)[:textWidth+1]), ' ')
		if at <= indent {
			break
		}
		b.WriteString(text[:at] + "\n")
		text = strings.Repeat(" ", indent) + strings.TrimLeft(text[at:], " ")
	}
	return b.String() + text + "\n"
}
