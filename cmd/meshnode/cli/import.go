package cli

import (
	"context"
	"flag"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/importer"
)

func importVerb() verb {
	return verb{
		name: "import", args: "<file>", brief: "convert an NGINX or Caddy configuration to an app file",
		more: []string{
			"Give an nginx.conf, a file from sites-enabled, a folder such as /etc/nginx, or a Caddyfile.",
			"Nothing is changed. The app file goes to standard output; fill in each app's script. The",
			"remaining tasks and the differences in behaviour go to standard error. If an access rule",
			"cannot be converted, its paths get deny: [all]. Other lost restrictions are listed at the",
			"top of the file.",
		},
		examples: []string{"meshnode import /etc/nginx > meshnode.yaml", "meshnode import Caddyfile > meshnode.yaml"},
		declare: func(*flag.FlagSet) action {
			return func(_ context.Context, c *console, in input) error {
				if len(in.args) == 0 {
					return usagef("which file? name an nginx.conf, a folder such as /etc/nginx, or a Caddyfile")
				}
				if err := (input{args: in.args[1:], after: in.after}).noArgs(); err != nil {
					return err
				}
				r, err := importer.Read(importer.Source{Path: c.path(in.args[0]), Environ: c.environ})
				if err == nil {
					err = c.printText(r.File)
				}
				todo := 0
				for i, note := range r.Notes {
					switch {
					case !note.Done:
						todo++
					// The notes that need action come first, so this is the first note that needs none.
					case i == todo:
						c.say("differences that need no action:")
					}
					c.say("%s", note)
				}
				if err == nil {
					c.say("%s, %s to do; fill in the commands, then: meshnode validate meshnode.yaml", layout.Plural(r.Apps, "app"),
						layout.Plural(todo, "thing"))
				}
				return err
			}
		},
	}
}
