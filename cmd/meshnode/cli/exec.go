package cli

import (
	"context"
	"flag"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"golang.org/x/term"

	"meshnode/node/portable/api"
)

func execVerb() verb {
	return verb{
		name: "exec", args: "<app> [-- command]", brief: "run a command or a shell with an app's files and variables",
		more: []string{
			"Runs in the app's folder on one of its servers. Without a command, it opens a shell. The",
			"command gets a terminal if you use one, and ends if the connection does. exec returns its exit",
			"code. You need the admin role. The audit log records the program, but not its arguments.",
		},
		examples: []string{"meshnode exec api -- node scripts/seed.js", "meshnode exec api -node web-2",
			"meshnode exec db -- psql < dump.sql"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			node := fs.String("node", "", "run it on the server with this `name`")
			return func(ctx context.Context, c *console, in input) error {
				if len(in.args) == 0 || in.args[0] == allApps {
					return usagef("in which app? give its name: meshnode exec api -- node seed.js")
				} else if t.json {
					return usagef("exec has no -json, because it prints the command's own output; put the command's flags after --")
				} else if len(in.args) > 1 && in.after != nil {
					return usagef("put the command and all its flags after --: meshnode exec api -- node seed.js")
				}
				request := api.ExecRequest{Node: *node}
				for _, word := range slices.Concat(in.args[1:], in.after) {
					request.Command = append(request.Command, []byte(word))
				}
				return t.with(c, func(client *api.Client) error { return execInApp(ctx, c, client, in.args[0], request) })
			}
		},
	}
}

// execInApp runs request in an app (oneNamed resolves its name), with a terminal if interactive (c.typed). quiet only sets the exit code.
func execInApp(ctx context.Context, c *console, client *api.Client, appArg string, request api.ExecRequest) error {
	app, err := oneNamed(ctx, client, appArg)
	if err != nil {
		return err
	}
	stdio := api.Stdio{In: c.in, Out: c.out, Err: c.errs}
	if tty, ok := c.in.(*os.File); ok && c.typed {
		request.Terminal, request.Term = &api.WindowSize{Columns: uint16(c.width), Rows: uint16(c.height)}, c.variable("TERM")
		resizeCtx, stop := context.WithCancel(ctx)
		defer stop()
		var termState *term.State
		stdio.Resized = followWindowSize(resizeCtx, tty)
		stdio.Started = func() { termState, _ = term.MakeRaw(int(tty.Fd())) } // not earlier: ssh may prompt for a passphrase
		defer func() {
			if termState != nil {
				_ = term.Restore(int(tty.Fd()), termState) // the terminal may be gone
			}
		}()
	}
	result, err := api.RunSession(ctx, client, api.OpExec,
		api.SessionRequest[api.ExecRequest]{Params: []string{app}, Body: request, Stdio: stdio})
	switch {
	case ctx.Err() != nil:
		return quiet{128 + int(syscall.SIGINT)}
	case err == nil && result.Code != 0:
		return quiet{result.Code}
	}
	return err
}

func followWindowSize(ctx context.Context, terminal *os.File) <-chan api.WindowSize {
	changed, sizes := make(chan os.Signal, 1), make(chan api.WindowSize)
	signal.Notify(changed, syscall.SIGWINCH)
	go func() {
		defer signal.Stop(changed)
		for ctx.Err() == nil {
			select {
			case <-changed:
				width, height, _ := terminalSize(terminal)
				select {
				case sizes <- api.WindowSize{Columns: uint16(width), Rows: uint16(height)}:
				case <-ctx.Done():
				}
			case <-ctx.Done():
			}
		}
	}()
	return sizes
}
