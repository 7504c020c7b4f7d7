package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

// operatorFlags are the flags of operator.
type operatorFlags struct {
	*target
	role    string
	project string
	ttl     time.Duration
	out     string
}

func operatorVerb() verb {
	return verb{
		name: "operator", args: "create <name> | list | revoke <name>", brief: "give a person or a CI job access with a certificate",
		more: []string{
			"create writes a file with a certificate and its private key. It lets its holder read (-role",
			"viewer), or read and change (-role admin), from any machine that reaches port 7946 of a",
			"server, until it expires or is revoked:",
			"",
			"  meshnode status -addr web-1:7946 -cert alice.pem",
			"",
			"To save that for all commands: meshnode context add.",
			"The role previews may only deploy and delete the previews of one -project. The role hosts may",
			"only add and remove its hosts.",
			"A viewer cannot see values of variables. operator create and admit work only on a server, as",
			"their effect could outlast a certificate. A new certificate replaces the one with the same",
			"name. A new cluster key revokes all of them.",
		},
		examples: []string{"meshnode operator create alice", "meshnode operator create -role admin -ttl 8h -out ci.pem ci", "meshnode operator list", "meshnode operator revoke alice"},
		declare: func(fs *flag.FlagSet) action {
			f := &operatorFlags{target: declareTarget(fs), ttl: 720 * time.Hour}
			fs.StringVar(&f.role, "role", api.RoleViewer, "`role` viewer, admin, previews or hosts (default viewer)")
			fs.StringVar(&f.project, "project", "", "`name` the project to which the role previews or hosts is limited")
			fs.Var(timeFlag{&f.ttl}, "ttl", "`time` how long the certificate is valid (default 720h)")
			fs.StringVar(&f.out, "out", "", "`file` file to write, or - for standard output (default <name>.pem)")
			return f.act
		},
	}
}

func (f *operatorFlags) act(ctx context.Context, c *console, in input) error {
	args := append(in.args, in.after...)
	word, name := "", ""
	switch len(args) {
	case 1:
		word = args[0]
	case 2:
		word, name = args[0], args[1]
	}
	do := map[string]func(context.Context, *console, *api.Client, string) error{"create": f.create, "list": f.list, "revoke": f.revoke}[word]
	switch {
	case do == nil:
		return usagef("choose a subcommand: operator create <name>, operator list, or operator revoke <name>")
	case (word == "list") != (name == ""):
		return usagef("operator create and revoke take one name, list takes none")
	}
	return f.with(c, func(client *api.Client) error { return do(ctx, c, client, name) })
}

func (f *operatorFlags) create(ctx context.Context, c *console, client *api.Client, name string) error {
	if err := config.OneOf(f.role, spec.OperatorRoles()); err != nil {
		return usagef("-role: %w", err)
	}
	if spec.IsLimitedRole(f.role) && f.project == "" {
		return usagef("the role %s is for one project; name it with -project", f.role)
	}
	if !spec.IsLimitedRole(f.role) && f.project != "" {
		return usagef("the role %s applies to the whole cluster; -project is for the roles previews and hosts", f.role)
	}
	file := cmp.Or(f.out, name+".pem")
	if file != "-" && stat.MayExist(c.path(file)) {
		return usagef("%s already exists; name another file with -out", file)
	}
	request := api.OperatorRequest{Name: name, Role: f.role, Project: f.project, TTL: f.ttl.Seconds()}
	o, err := api.Ask(ctx, client, api.OpCreateOperator, request)
	if err != nil {
		return err
	}
	if file == "-" {
		return c.printText(o.Bundle)
	}
	if err := writeNew(c.path(file), o.Bundle); err != nil {
		return fmt.Errorf("the certificate was created but could not be saved: %w; create another", err)
	}
	o.Bundle = ""
	if f.json {
		return c.printJSON(o)
	}
	return c.print("%s: %s until %s; protect it like a password", file, describeRole(o), o.Expires.UTC().Format(time.DateTime+" UTC"))
}

func describeRole(o api.Operator) string {
	if o.Project == "" {
		return o.Role
	}
	return o.Role + " of " + o.Project
}

// writeNew writes a file for its owner alone, which must not be there.
func writeNew(path, text string) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	_, err = f.WriteString(text)
	return err
}

func (f *operatorFlags) list(ctx context.Context, c *console, client *api.Client, _ string) error {
	list, err := api.Ask(ctx, client, api.OpOperators, api.None{})
	switch {
	case err != nil:
		return err
	case f.json:
		return c.printJSON(list)
	case len(list) == 0:
		return c.print("there are no operators; to make one: meshnode operator create <name>")
	}
	t := layout.NewTable("NAME", "ROLE", "CREATED", "EXPIRES", "SERIAL")
	for _, o := range list {
		t.Row(o.Name, describeRole(o), o.Created.UTC().Format(time.DateTime+" UTC"), o.Expires.UTC().Format(time.DateTime+" UTC"), o.Serial)
	}
	return c.printText(t.String())
}

func (f *operatorFlags) revoke(ctx context.Context, c *console, client *api.Client, name string) error {
	change, err := api.Ask(ctx, client, api.OpRevokeOperator, api.None{}, name)
	switch {
	case err != nil:
		return err
	case f.json:
		return c.printJSON(map[string]any{"operator": name, "index": change.Index})
	}
	return c.print("%s: the certificate is revoked", name)
}
