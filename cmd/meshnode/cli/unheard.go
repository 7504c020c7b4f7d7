package cli

import (
	"context"

	"meshnode/node/portable/api"
)

// noteUnheard says which servers have not contributed to what a command prints.
func (c *console) noteUnheard(nodes []string, missing string) {
	if len(nodes) > 0 {
		c.say("meshnode: %s", api.DescribeUnheard(nodes, missing))
	}
}

// askWhoIsUnheard is noteUnheard for an answer that does not name its servers. It reports whether all have answered.
func (c *console) askWhoIsUnheard(ctx context.Context, client *api.Client, missing string) (isComplete bool) {
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		c.say("meshnode: cannot tell which servers answer, so %s may be missing: %v", missing, err)
		return false
	}
	unheard := status.ListUnheard()
	c.noteUnheard(unheard, missing)
	return len(unheard) == 0
}
