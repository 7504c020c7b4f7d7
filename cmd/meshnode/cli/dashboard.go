package cli

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"meshnode/cmd/meshnode/display/dashboard"
	"meshnode/cmd/meshnode/display/top"
	"meshnode/node/portable/api"
)

// withSource calls do with a dashboard data source and its first snapshot, so an unreachable cluster fails before any UI starts.
func (t *target) withSource(ctx context.Context, c *console, in input, do func(*dashboard.Source, dashboard.Snapshot) error) error {
	if err := in.noArgs(); err != nil {
		return err
	} else if t.json {
		return usagef("for scripts, use meshnode status -json or meshnode events -json")
	}
	return t.with(c, func(client *api.Client) error {
		source := &dashboard.Source{Client: client}
		if namedCtx, _ := t.resolveContext(c); namedCtx != nil { // t.with already checked this error
			source.Name = namedCtx.name
			source.Disconnect = c.places.tunnel.Disconnect
		}
		first, err := source.Take(ctx, dashboard.Query{Step: time.Minute})
		if err != nil {
			return err
		}
		return do(source, first)
	})
}

func dashboardVerb() verb {
	return verb{
		name: "dashboard", aliases: []string{"dash"}, brief: "open the cluster's dashboard in your browser",
		more: []string{
			"The page is served on localhost until Ctrl-C, and reaches the cluster like any other command.",
			"Its URL contains an access key. On a server, forward the port: ssh -L 7948:127.0.0.1:7948.",
		},
		examples: []string{"meshnode dashboard", "meshnode dashboard -context prod", "meshnode dashboard -port 7948 -no-open"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			port := fs.Uint("port", 0, "`port` port to serve the page on (default: a free one)")
			noOpen := fs.Bool("no-open", false, "print the URL without opening a browser")
			return func(ctx context.Context, c *console, in input) error {
				return t.withSource(ctx, c, in, func(source *dashboard.Source, _ dashboard.Snapshot) error {
					return serveDashboard(ctx, c, dashboard.NewServer(source), *port, !*noOpen && c.typed)
				})
			}
		},
	}
}

// serveDashboard serves page on localhost. open starts a browser with a single-use URL; it is set for interactive use (c.typed).
func serveDashboard(ctx context.Context, c *console, page *dashboard.Server, port uint, open bool) error {
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	listener, err := lc.Listen(ctx, "tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return fmt.Errorf("%w; choose another -port", err)
	}
	server := &http.Server{Handler: page, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	if err := c.print("%s", page.URL(listener.Addr())); err != nil {
		return err
	}
	if c.say("serving until Ctrl-C"); open {
		dashboard.OpenBrowser(page.TicketURL(listener.Addr()), c.environ)
	}
	if err := server.Serve(listener); ctx.Err() == nil {
		return err
	}
	return nil
}

func topVerb() verb {
	return verb{
		name: "top", aliases: []string{"monit"}, brief: "show the dashboard in the terminal",
		more: []string{"Tab switches between apps, servers, events and findings; Enter opens an app; q quits.",
			"Without a terminal it prints one screen."},
		examples: []string{"meshnode top", "meshnode top -context prod"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			return func(ctx context.Context, c *console, in input) error {
				return t.withSource(ctx, c, in, func(source *dashboard.Source, first dashboard.Snapshot) error {
					return runTop(ctx, c, source,
						&top.View{Snapshot: first, Width: cmp.Or(c.width, 80), Height: cmp.Or(c.height, 24), Colour: c.colour})
				})
			}
		},
	}
}

func runTop(ctx context.Context, c *console, source *dashboard.Source, view *top.View) error {
	tty, ok := c.in.(*os.File)
	if !ok || !c.typed {
		lines := view.Lines()
		return c.write(strings.TrimRight(strings.Join(lines[:len(lines)-1], "\n"), "\n") + "\n")
	}
	termState, err := term.MakeRaw(int(tty.Fd()))
	if err != nil {
		return err
	}
	defer func() { _ = term.Restore(int(tty.Fd()), termState) }() // the terminal may be gone
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	return top.Run(ctx, source, view, top.Terminal{In: tty, Out: c.out, Resized: followWindowSize(ctx, tty)})
}
