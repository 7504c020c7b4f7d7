package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// contextFlags holds the flags of "meshnode context". A context is a saved, named set of addresses and credentials for a cluster.
type contextFlags struct {
	cert          string
	replace, json bool
}

func contextVerb() verb {
	return verb{
		name: "context", args: "add <name> <addr>...|list|use <name>|delete <name>",
		brief: "save a cluster's addresses, to use it from a laptop or CI",
		more: []string{
			"With ssh://user@host, your ssh logs in, and no other port is needed. With host[:port], add",
			"keeps a copy of a certificate from meshnode operator create. Commands go to the first address",
			"that responds. The first context is in use at once; -context or MESHNODE_CONTEXT names another",
			"for one command.",
			"",
			"The order of precedence is: flags, variables, a node on this machine, the context in use. So",
			"on a server, commands go to that server's cluster. The context default means none.",
		},
		examples: []string{"meshnode context add prod ssh://root@web-1 ssh://root@web-2",
			"meshnode context add prod web-1 web-2 -cert ci.pem", "meshnode context list", "meshnode context use prod",
			"meshnode status -context prod"},
		declare: func(fs *flag.FlagSet) action {
			f := &contextFlags{}
			fs.StringVar(&f.cert, "cert", "",
				"`file` add: certificate from operator create; - for standard input (or MESHNODE_CERT)")
			fs.BoolVar(&f.replace, "replace", false, "add: replace an existing context with the same name")
			fs.BoolVar(&f.json, "json", false, "print JSON, for scripts")
			return func(_ context.Context, c *console, in input) error {
				return f.runSubcommand(c, append(in.args, in.after...))
			}
		},
	}
}

func (f *contextFlags) runSubcommand(c *console, args []string) error {
	if len(args) == 0 {
		return usagef("add, list, use or delete?")
	}
	sub, rest := args[0], args[1:]
	switch {
	case sub == "list" && len(rest) > 0:
		return usagef("%q is one argument too many", rest[0])
	case sub == "list":
		return f.listContexts(c)
	case sub == "add" && len(rest) < 2:
		return usagef("give a name and the address of a server: meshnode context add prod ssh://root@web-1")
	case sub == "add":
		return f.addContext(c, rest[0], rest[1:])
	case (sub == "use" || sub == "delete") && len(rest) != 1:
		return usagef("which context? give one name; see: meshnode context list")
	case sub == "use":
		return f.useContext(c, rest[0])
	case sub == "delete":
		return f.deleteContext(c, rest[0])
	}
	if suggestion := config.Nearest(sub, []string{"add", "list", "use", "delete"}); suggestion != "" {
		return usagef("unknown subcommand %q; did you mean %s?", sub, suggestion)
	}
	return usagef("unknown subcommand %q; choose add, list, use or delete", sub)
}

func (f *contextFlags) addContext(c *console, name string, addrs []string) error {
	store := c.places.contexts
	switch {
	case name == connect.NoContext:
		return usagef("%s is reserved, and means no context; choose another name", connect.NoContext)
	case !connect.IsContextName(name):
		return usagef("%q cannot be the name of a context; use up to 64 letters, digits, dots, dashes and underscores", name)
	}
	_, err := store.LoadContext(name)
	if !f.replace && !errors.Is(err, fs.ErrNotExist) {
		return usagef("the context %s already exists; choose another name, or add -replace", name)
	}
	saved := connect.Context{}
	if saved.Addresses, err = parseAddresses(addrs); err != nil {
		return err
	}
	if !saved.UsesSSH() {
		saved.Certificate, err = f.loadOperatorCert(c)
	} else if f.cert != "" {
		err = usagef("SSH needs no certificate; leave out -cert")
	}
	if err != nil {
		return err
	}
	current, err := store.ReadCurrent()
	if err == nil {
		err = store.SaveContext(name, saved)
	}
	if err == nil && current == "" {
		current, err = name, store.SetCurrent(name)
	}
	if err != nil {
		return err
	}
	info := newContextInfo(name, saved, current)
	if f.json {
		return c.printJSON(info)
	}
	hint := "in use"
	if !info.InUse {
		hint = "to use it: meshnode context use " + name
	}
	access := "by SSH"
	if !saved.UsesSSH() {
		access = fmt.Sprintf("as %s (%s) until %s", info.Operator, info.Role, utcTime(info.Expires))
	}
	if err := c.print("%s: %s, %s; %s", name, strings.Join(saved.Addresses, ", "), access, hint); err != nil {
		return err
	}
	c.warnIfContextOverridden(current)
	return nil
}

func parseAddresses(args []string) (all []string, err error) {
	for addr := range strings.SplitSeq(strings.Join(args, ","), ",") {
		full := addr
		switch {
		case connect.IsSSH(addr) != connect.IsSSH(args[0]):
			return nil, usagef("a context reaches all its servers by SSH, or none; %q differs from the first", addr)
		case connect.IsSSH(addr):
			if _, err := connect.ParseSSHAddress(addr); err != nil {
				return nil, &usageError{err: err}
			}
		case strings.Contains(addr, "@"):
			return nil, usagef("%q is not a valid server address; for SSH write %s", addr, api.ShellQuote(connect.SSHPrefix+addr))
		default:
			if full, err = config.JoinHostPort(addr, config.PeerPort); err != nil || full[0] == ':' || screen.Line(full) != full {
				return nil, usagef("%q is not a valid server address; give one like web-1:%s", addr, config.PeerPort)
			}
		}
		if !slices.Contains(all, full) {
			all = append(all, full)
		}
	}
	return all, nil
}

func (f *contextFlags) loadOperatorCert(c *console) (string, error) {
	file := cmp.Or(f.cert, c.getenv("CERT"))
	var text string
	var err error
	switch {
	case file == "":
		return "", usagef("a certificate is needed: pass -cert with one from meshnode operator create, or use SSH: ssh://root@web-1")
	case isCertificateText(file):
		text, file = file, "the certificate's text"
	case file == "-":
		var data []byte
		data, err = io.ReadAll(io.LimitReader(c.in, maxCertFileBytes))
		text, file = string(data), "standard input"
	default:
		var data []byte
		data, err = readCertFile(c.path(file))
		text = string(data)
	}
	if err != nil {
		return "", fmt.Errorf("read the certificate: %w", err)
	}
	cert, err := connect.ReadCertificate([]byte(text))
	switch {
	case err != nil:
		return "", fmt.Errorf("%s: %w", file, err)
	case time.Now().After(cert.Expires):
		return "", fmt.Errorf("%s: the certificate of %s expired on %s; create a new one on a server: meshnode operator create %s", file,
			cert.Name, utcTime(cert.Expires), cert.Name)
	}
	return text, nil
}

// contextInfo is a saved connection to a cluster.
type contextInfo struct {
	Context   string    `json:"context"` // name of the context
	Addresses []string  `json:"addresses"`
	Operator  string    `json:"operator"` // the certificate's operator
	Role      string    `json:"role"`
	Expires   time.Time `json:"expires,omitzero"` // the certificate's expiry; missing if it is unreadable
	Expired   bool      `json:"expired"`
	InUse     bool      `json:"in_use"`
}

func newContextInfo(name string, saved connect.Context, current string) contextInfo {
	k := contextInfo{Context: name, Addresses: append([]string{}, saved.Addresses...), InUse: name == current}
	if cert, err := connect.ReadCertificate([]byte(saved.Certificate)); err == nil {
		k.Operator, k.Role, k.Expires, k.Expired = cert.Name, cert.Role, cert.Expires.UTC(), time.Now().After(cert.Expires)
	}
	return k
}

func (f *contextFlags) listContexts(c *console) error {
	names, err := c.places.contexts.ListNames()
	if err != nil {
		return err
	}
	current, err := c.places.contexts.ReadCurrent()
	if err != nil {
		return err
	}
	all := []contextInfo{}
	for _, name := range names {
		saved, err := c.places.contexts.LoadContext(name)
		if err != nil {
			c.say("warning: %v", err)
		}
		all = append(all, newContextInfo(name, saved, current))
	}
	switch {
	case f.json:
		return c.printJSON(all)
	case len(all) == 0:
		return c.print("there is no context; to make one: meshnode context add prod ssh://root@web-1")
	}
	table := layout.NewTable("CONTEXT", "ADDRESSES", "OPERATOR", "ROLE", "EXPIRES", "IN USE")
	for _, k := range all {
		expires, mark := "-", ""
		if !k.Expires.IsZero() {
			expires = utcTime(k.Expires)
		}
		if k.Expired {
			expires += " (expired)"
		}
		if k.InUse {
			mark = "yes"
		}
		table.Row(k.Context, layout.OrDash(strings.Join(k.Addresses, ", ")), layout.OrDash(k.Operator), layout.OrDash(k.Role), expires,
			mark)
	}
	if err := c.printText(table.String()); err != nil {
		return err
	}
	c.warnIfContextOverridden(current)
	return nil
}

func (c *console) warnIfContextOverridden(current string) {
	switch name := c.getenv("CONTEXT"); {
	case name != "" && name == current:
	case name != "":
		c.say("MESHNODE_CONTEXT is set: commands go to the context %s", name)
	case current != "" && c.places.isServer():
		c.say("this machine is a server, so commands go to its own cluster; for the other one: -context %s", current)
	}
}

func (f *contextFlags) useContext(c *console, name string) error {
	store, current := c.places.contexts, name
	if name == connect.NoContext {
		current = ""
	} else if _, err := store.LoadContext(name); errors.Is(err, fs.ErrNotExist) {
		return c.unknownContextError(name)
	} else if err != nil {
		return err
	}
	if err := store.SetCurrent(current); err != nil {
		return err
	}
	if f.json {
		return c.printJSON(map[string]string{"in_use": current})
	}
	if current == "" {
		return c.print("no context is in use; commands talk to the node of this machine")
	}
	if err := c.print("%s is in use", name); err != nil {
		return err
	}
	c.warnIfContextOverridden(current)
	return nil
}

func (f *contextFlags) deleteContext(c *console, name string) error {
	store := c.places.contexts
	saved, err := store.LoadContext(name)
	if errors.Is(err, fs.ErrNotExist) {
		return c.unknownContextError(name)
	}
	current, err := store.ReadCurrent()
	if err == nil && current == name {
		err = store.SetCurrent("")
	}
	if err == nil {
		err = os.Remove(store.PathOf(name))
	}
	switch {
	case err != nil:
		return fmt.Errorf("delete the context: %w", err)
	case f.json:
		return c.printJSON(map[string]string{"deleted": name})
	case current == name:
		c.say("no context is in use now")
	}
	if saved.UsesSSH() {
		return c.print("deleted %s", name)
	}
	return c.print("deleted %s; its certificate is valid until it expires, or until meshnode operator revoke", name)
}
