package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/cmd/meshnode/local"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// Exit codes.
const (
	exitDone    = 0
	exitFailed  = 1
	exitRefused = 2 // refused, or rolled back: what was there before still is
)

// console is everything of the outside world that a verb may touch.
type console struct {
	in        io.Reader
	out, errs io.Writer
	screenSize
	colour  bool // out is a terminal that shows colours
	typed   bool // somebody types the command line, and reads what comes
	environ []string
	dir     string        // working directory
	poll    time.Duration // between two looks at a process that ends, and the shortest wait for a change
	version string
	runNode func(ctx context.Context, s config.Settings, o local.NodeOptions) error
	newKey  func() (string, error)
	boot    boot
	places  nodeLocator

	warnedOfOwnPort map[string]bool // apps for which the command has printed that warning before their start
}

// screenSize is that of the terminal that the output goes to; 0 = it is none, or does not say.
type screenSize struct{ width, height int }

// usageError is a mistake in the command line itself.
type usageError struct {
	verb string // whose help is of use; empty = the whole help
	err  error
}

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

func usagef(format string, args ...any) error {
	return &usageError{err: fmt.Errorf(format, args...)}
}

// quiet is the failure of a verb that has told the operator already.
type quiet struct{ code int }

func (q quiet) Error() string { return fmt.Sprintf("exit code %d", q.code) }

// execute carries out a command line and returns the exit code. It prints every error exactly once.
func (c *console) execute(ctx context.Context, args []string) int {
	err := c.dispatch(ctx, args)
	if c.places.tunnel != nil {
		c.places.tunnel.Close()
		c.places.tunnel = nil
	}
	var q quiet
	var usage *usageError
	switch {
	case err == nil:
		return exitDone
	case errors.As(err, &q):
		return q.code
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		c.say("meshnode: interrupted")
		return exitFailed
	}
	c.printError(err)
	if errors.As(err, &usage) {
		if usage.verb == "" {
			c.say("see: meshnode help")
		} else {
			c.say("see: meshnode help %s", usage.verb)
		}
	}
	return exitCode(err)
}

// printError prints one problem on one line, and several below each other.
func (c *console) printError(err error) {
	lines := slices.Compact(strings.Split(err.Error(), "\n")) // errors.Join puts each on a line of its own
	if len(lines) == 1 {
		c.say("meshnode: %s", lines[0])
		return
	}
	c.say("meshnode: there are %d problems:", len(lines))
	for _, line := range lines {
		c.say("  %s", line)
	}
}

func exitCode(err error) int {
	var ended *nodeEnded
	if errors.As(err, &ended) {
		return exitFailed
	}
	if api.IsRefusal(err) {
		return exitRefused
	}
	return exitFailed
}

// say prints a line of progress or trouble to standard error.
func (c *console) say(format string, args ...any) {
	fmt.Fprintln(c.errs, screen.Text(fmt.Sprintf(format, args...)))
}

// confirm asks a question, and reports whether the answer is yes. Nobody there to answer means no.
func (c *console) confirm(question string) bool {
	fmt.Fprintf(c.errs, "%s [y/N] ", screen.Text(question))
	answer, _ := bufio.NewReader(c.in).ReadString('\n') // what there is of it counts
	if !strings.HasSuffix(answer, "\n") {
		c.say("")
	}
	switch strings.ToLower(strings.TrimSpace(answer)) {
	case "y", "yes":
		return true
	}
	return false
}

// print prints a line of the result to standard output.
func (c *console) print(format string, args ...any) error {
	return c.printText(fmt.Sprintf(format+"\n", args...))
}

// printText prints lines of the result. What is in them was written by apps and others, and a terminal is to obey none of it.
func (c *console) printText(text string) error { return c.write(screen.Text(text)) }

// write prints what is safe to show.
func (c *console) write(text string) error {
	_, err := io.WriteString(c.out, text)
	return err
}

// printScreen prints a text whose first lines need attention. On a terminal that shows its end alone, the last line says so.
func (c *console) printScreen(text string, urgent int, noun string) error {
	return c.write(c.pointUp(screen.Text(text), urgent, noun))
}

// pointUp adds that last line.
func (c *console) pointUp(text string, urgent int, noun string) string {
	if c.height > 0 && urgent > 0 && strings.Count(text, "\n") >= c.height {
		text += "^ " + layout.Plural(urgent, noun) + " at the top\n"
	}
	return text
}

// printJSON prints a value for scripts.
func (c *console) printJSON(v any) error {
	return c.encode(v, "  ")
}

// encode prints a value as JSON, on one line where there is no indent.
func (c *console) encode(v any, indent string) error {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", indent)
	err := e.Encode(v)
	if err == nil {
		_, err = c.out.Write(screen.JSON(b.Bytes()))
	}
	if err != nil {
		return fmt.Errorf("write the result: %w", err)
	}
	return nil
}

// newCaller describes this command to package release. client may be nil.
func (c *console) newCaller(client *api.Client) release.Caller {
	caller := release.Caller{Client: client, Dir: c.dir, Environ: c.environ, Stdin: c.in, Output: c.errs, Logf: c.say}
	if c.typed {
		caller.Confirm = c.confirm
	}
	return caller
}

// variable returns a variable of the environment.
func (c *console) variable(name string) string { return c.newCaller(nil).Getenv(name) }
