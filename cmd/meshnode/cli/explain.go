package cli

import (
	"context"
	"flag"
	"net/netip"

	"meshnode/node/portable/api"
)

func explainVerb() verb {
	return verb{
		name: "explain", args: "<app>", brief: "show where an app's connections go, and why",
		more: []string{
			"Each node routes the connections that it accepts. This command asks the node that you talk",
			"to, or the one in -node. It opens no connection to the app. The other nodes in the comparison",
			"are drawn at random each time.",
		},
		examples: []string{"meshnode explain api", "meshnode explain api -node web-2 -n 20", "meshnode explain api -client 10.1.2.3"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			var q api.ExplainQuery
			fs.StringVar(&q.Node, "node", "", "ask the node with this `name`")
			fs.IntVar(&q.Count, "n", 5, "`n` how many of the last decisions to show, up to 64")
			fs.StringVar(&q.Client, "client", "", "`ip` client address of the next connection, for the hash policy")
			return func(ctx context.Context, c *console, in input) error {
				app, err := in.oneApp()
				if err == nil && app == "" {
					err = usagef("which app? give its name")
				}
				if err == nil && (q.Count < 0 || q.Count > api.MaxExplained) {
					err = usagef("-n: %d is not between 0 and %d", q.Count, api.MaxExplained)
				}
				if err == nil && q.Client != "" {
					if _, bad := netip.ParseAddr(q.Client); bad != nil {
						err = usagef("-client: %q is not a valid IP address", q.Client)
					}
				}
				if err != nil {
					return err
				}
				return t.with(c, func(client *api.Client) (err error) {
					if q.App, err = oneNamed(ctx, client, app); err != nil {
						return err
					}
					e, err := api.Ask(ctx, client, api.OpExplain, q, q.App)
					switch {
					case err != nil:
						return err
					case t.json:
						return c.printJSON(e)
					}
					return c.printText(explanationText(e))
				})
			}
		},
	}
}
