package cli

import (
	"context"
	"flag"
	"fmt"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
)

// recoverLimit is how long the node may take to start anew and to become the leader: its own limits add up to less.
const recoverLimit = 3 * time.Minute

func recoverVerb() verb {
	return verb{
		name: "recover", args: "-lost <server>,...", brief: "recover the cluster after it has lost its majority for good",
		more: []string{
			"Run it on a remaining server. It is refused while a majority could still form, or if another",
			"server has a newer configuration; the message names that server. Workers and connections are",
			"not touched. This server becomes the only voter; the others follow it and get votes again. If",
			"a lost server returns, it stops: empty its data folder, and it joins as a new one.",
			"Without -lost it lists the servers that cannot be reached.",
		},
		examples: []string{"meshnode recover -lost web-1,web-3", "meshnode recover -lost web-1,web-3 -yes"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			var lost string
			var yes bool
			fs.StringVar(&lost, "lost", "", "`servers` names of the voting servers that are gone for good, like web-1,web-3")
			fs.BoolVar(&yes, "yes", false, "do not ask for confirmation")
			return func(ctx context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				return t.with(c, func(client *api.Client) error { return t.recover(ctx, c, client, words(lost), yes) })
			}
		},
	}
}

// words are the parts of a list with commas.
func words(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

func (t *target) recover(ctx context.Context, c *console, client *api.Client, lost []string, yes bool) error {
	plan, err := api.Ask(ctx, client, api.OpRecover, api.RecoverRequest{Lost: lost, DryRun: true})
	if err != nil {
		return err
	}
	c.say("%s", recoveryText(plan))
	if !yes && !c.confirm("Give up "+lostNames(plan.Lost)+" for good?") {
		c.say("meshnode: nothing was changed")
		return quiet{exitRefused}
	}
	if _, err := api.Ask(ctx, client, api.OpRecover, api.RecoverRequest{Lost: lost}); err != nil {
		return err
	}
	c.say("restarting the node; its workers keep running")
	out, err := recovered(ctx, client)
	if err != nil {
		return err
	}
	if t.json {
		if err := c.printJSON(out); err != nil {
			return err
		}
	}
	switch {
	case out.Error != "":
		c.say("meshnode: nothing was changed: %s", out.Error)
		return quiet{exitFailed}
	case t.json:
		return nil
	}
	return c.print("%s leads the cluster, without %s; %s, and they get votes by themselves", out.Node, lostNames(out.Lost),
		client.AdaptRemedy("start new servers with -join"))
}

// recoveryText says what a recovery would do, and what nobody can know.
func recoveryText(r api.Recovery) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d of %d voting servers cannot be reached:\n", len(r.Lost), r.Voters)
	var t layout.Table
	for _, s := range r.Lost {
		t.Row("  "+s.Node, s.Addr, s.ID)
	}
	b.WriteString(t.String())
	fmt.Fprintf(&b, "%s continues with its own configuration, index %d, as the only voter.\n", r.Node, r.Index)
	if len(r.Others) > 0 {
		fmt.Fprintf(&b, "The other reachable servers follow it: %s.\n", strings.Join(r.Others, ", "))
	}
	b.WriteString("This server cannot tell whether they are down or only cut off. If they are still running, they keep\n" +
		"their own configuration until they reach this cluster again, and are then told to stop.\nChanges that only they have are lost.")
	return b.String()
}

func lostNames(lost []api.LostServer) string {
	out := make([]string, len(lost))
	for i, s := range lost {
		out[i] = s.Node
	}
	return strings.Join(out, ", ")
}

// recovered waits until the recovery is over.
func recovered(ctx context.Context, client *api.Client) (api.Recovery, error) {
	return restartWait[api.Recovery]{op: api.OpRecoveryStatus, limit: recoverLimit,
		goesOn: "the recovery continues; see: meshnode status",
		over:   func(r api.Recovery) bool { return !r.Running && (r.Node != "" || r.Error != "") }}.run(ctx, client)
}
