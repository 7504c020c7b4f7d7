package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/cmd/meshnode/servers"
	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/mesh/peerport"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

const forwardedNodeFlags = "zone temporary tag node advertise bind no-workers weight cores app-bind http direct no-preload log-level " +
	"log-json join"

type serverFlags struct {
	servers.AddOptions
	context, keyFile string
	yes, json        bool
}

func serverVerb() verb {
	return verb{
		name: "server", args: "add <login>...|upgrade|reboot|remove <server>|setup",
		brief: "set up, upgrade, reboot and remove servers over SSH",
		more: []string{
			"add installs Node.js and meshnode's service. It creates a cluster, or joins that of the context",
			"in use. A login is [user@]host[:port], of root or of a user with sudo. If add is interrupted,",
			"repeat it.",
			"",
			"upgrade brings one server after the other to this program's version, without downtime.",
			"reboot restarts all servers, or the named ones, one at a time. It first says what will be down.",
			"remove takes a server out of the cluster, and switches its service off.",
			"setup does the work of add on the server itself, for images and cloud-init.",
			"",
			"Without a terminal, give sudo's password in MESHNODE_SUDO_PASSWORD.",
		},
		examples: []string{"meshnode server add root@web-1 root@web-2 root@web-3", "meshnode server add -zone b ubuntu@web-4",
			"meshnode server upgrade", "meshnode server reboot", "meshnode server remove web-4"},
		groups: func() []flagGroup {
			return []flagGroup{{"Common flags", "context open-firewall key-file force yes zone temporary json"}, {"The node", ""}}
		},
		declare: func(fs *flag.FlagSet) action {
			f := &serverFlags{AddOptions: servers.AddOptions{Flags: setup.Variables{}}}
			fs.StringVar(&f.context, "context", "",
				"`name` context of the cluster; a new name creates one (default the one in use, or prod)")
			fs.StringVar(&f.keyFile, "key-file", "", "`file` cluster key for a new cluster, such as that of a backup")
			fs.BoolVar(&f.OpenFirewall, "open-firewall", false, "add: open the needed ports in ufw or firewalld")
			fs.BoolVar(&f.Force, "force", false, "continue despite a problem whose message suggests -force")
			fs.BoolVar(&f.yes, "yes", false, "reboot: do not ask; remove: continue despite warnings about data and DNS")
			fs.BoolVar(&f.json, "json", false, "print JSON, for scripts")
			node := flag.NewFlagSet("", flag.ContinueOnError)
			config.NewFlags(node)
			for name := range strings.FieldsSeq(forwardedNodeFlags) {
				fs.Var(node.Lookup(name).Value, name, node.Lookup(name).Usage)
			}
			return func(ctx context.Context, c *console, in input) error {
				node.VisitAll(func(given *flag.Flag) {
					if value := given.Value.String(); value != "" {
						f.Flags[given.Name] = value
					}
				})
				return f.runSubcommand(ctx, c, append(in.args, in.after...))
			}
		},
	}
}

func (f *serverFlags) runSubcommand(ctx context.Context, c *console, args []string) error {
	if len(args) == 0 {
		return usagef("add, upgrade, reboot, remove or setup? For a list of the servers: meshnode members")
	}
	subcommands := []string{"add", "upgrade", "reboot", "remove", "setup"}
	if err := cmp.Or(config.OneOf(args[0], subcommands), f.Flags.Validate(), f.readKey(c)); err != nil {
		return &usageError{err: err}
	}
	switch sub, rest := args[0], args[1:]; {
	case sub == "add":
		return f.addServers(ctx, c, rest)
	case sub == "setup" && len(rest) > 0:
		return usagef("setup is for the machine that it runs on; for another one: meshnode server add %s", api.ShellQuote(rest[0]))
	case sub == "setup":
		return f.setUpThisServer(ctx, c)
	case len(f.Flags) > 0:
		return usagef("flags of the node are for add and setup; to change one, edit %s on the server", systemd.EnvFile)
	case sub == "upgrade":
		return f.withCluster(ctx, c, rest, func(cluster *servers.Cluster) error {
			status, err := cluster.Upgrade(ctx, f.Force)
			if err != nil {
				return err
			}
			return f.printResult(c, status.Members, "the servers run "+api.ShortVersion(c.version))
		})
	case sub == "reboot":
		return f.rebootServers(ctx, c, rest)
	case len(rest) != 1 || rest[0] == "":
		return usagef("name one server, as `meshnode members` shows it")
	default:
		return f.removeServer(ctx, c, rest[0])
	}
}

func (f *serverFlags) readKey(c *console) error {
	if f.keyFile == "" {
		return nil
	}
	text, err := readCertFile(c.path(f.keyFile))
	if f.Key = strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff")); err == nil {
		_, err = peerport.ParseKey(f.Key)
	}
	if err != nil {
		return fmt.Errorf("-key-file: %w", err)
	}
	return nil
}

func (f *serverFlags) printResult(c *console, value any, text string) error {
	if f.json {
		return c.printJSON(value)
	}
	return c.print("%s", text)
}

func toSSHAddress(login string) string {
	at := strings.LastIndex(login, "@") + 1
	if ip, err := netip.ParseAddr(login[at:]); err == nil && ip.Is6() {
		login = login[:at] + "[" + login[at:] + "]"
	}
	return connect.SSHPrefix + strings.TrimPrefix(login, connect.SSHPrefix)
}

func (f *serverFlags) withCluster(ctx context.Context, c *console, logins []string, do func(*servers.Cluster) error) error {
	current, err := c.places.contexts.ReadCurrent()
	if err != nil {
		return err
	}
	if f.context = cmp.Or(f.context, c.getenv("CONTEXT")); f.context == "" && (c.places.isServer() || c.getenv("ADDR") != "") {
		return usagef("name a context with -context, or create one for an existing cluster: meshnode context add prod ssh://root@web-1")
	}
	if f.context = cmp.Or(f.context, current, "prod"); f.context == connect.NoContext || !connect.IsContextName(f.context) {
		return usagef("%q cannot be the name of a context; give one like -context prod", f.context)
	}
	var addresses []string
	for _, login := range logins {
		addresses = append(addresses, toSSHAddress(login))
	}
	cluster, err := c.openServers(ctx, f.context, addresses)
	if err != nil {
		return err
	}
	defer cluster.Close()
	return connect.UnwrapDialError(do(cluster))
}

func (c *console) openServers(ctx context.Context, name string, addresses []string) (*servers.Cluster, error) {
	const passwordVar = config.EnvPrefix + "SUDO_PASSWORD="
	return servers.Open(ctx, servers.Options{Contexts: c.places.contexts, Context: name, Executable: c.boot.program,
		Version: c.version, Notices: c.errs, Printf: c.say, Operator: c.nameOperator(),
		Environ:     slices.DeleteFunc(slices.Clone(c.environ), func(v string) bool { return strings.HasPrefix(v, passwordVar) }),
		AskPassword: func(login string, attempt int) (string, error) { return c.askSudoPassword(ctx, login, attempt) }}, addresses)
}

func (c *console) askSudoPassword(ctx context.Context, login string, attempt int) (string, error) {
	const attempts = 3
	preset, missing := c.getenv("SUDO_PASSWORD"), errors.New("sudo wants a password; run this in a terminal, or set MESHNODE_SUDO_PASSWORD")
	if preset != "" && attempt == 0 {
		return strings.TrimRight(preset, "\r\n"), nil
	} else if preset != "" || attempt >= attempts || ctx.Err() != nil {
		return "", missing
	}
	terminal, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return "", missing
	}
	defer terminal.Close()
	state, err := term.GetState(int(terminal.Fd()))
	if err != nil {
		return "", missing
	}
	if attempt > 0 {
		fmt.Fprintln(terminal, "sudo rejected the password")
	}
	fmt.Fprintf(terminal, "sudo password of %s: ", screen.Line(login))
	defer fmt.Fprintln(terminal)
	entered := make(chan []byte, 1)
	go func(fd int) {
		password, _ := term.ReadPassword(fd) // empty on error, which sudo rejects
		entered <- password
	}(int(terminal.Fd()))
	select {
	case password := <-entered:
		return string(password), nil
	case <-ctx.Done():
		return "", errors.Join(ctx.Err(), term.Restore(int(terminal.Fd()), state))
	}
}

func (f *serverFlags) addServers(ctx context.Context, c *console, logins []string) error {
	switch {
	case len(logins) == 0:
		return usagef("name the servers as you do for ssh: meshnode server add root@web-1")
	case f.Flags["join"] != "":
		return usagef("add joins the cluster of the context, so leave out -join; to save one: meshnode context add prod ssh://root@web-1")
	case len(logins) > 1 && f.Flags["node"]+f.Flags["advertise"] != "":
		return usagef("-node and -advertise apply to only one server; add them one at a time")
	}
	f.NewKey = c.newKey
	return f.withCluster(ctx, c, logins, func(cluster *servers.Cluster) error {
		status, err := cluster.Add(ctx, f.AddOptions)
		if err != nil {
			return err
		}
		alive := slices.DeleteFunc(slices.Clone(status.Members), func(m api.MemberStatus) bool { return m.Status != "alive" })
		text := fmt.Sprintf("the cluster %s has %s", f.context, layout.Plural(len(alive), "server"))
		if current, _ := c.places.contexts.ReadCurrent(); current != f.context { // withCluster already checked this error
			text += "; to use it: meshnode context use " + f.context
		} else if len(status.Apps) == 0 {
			text += "; in your app's folder, run: meshnode deploy -host YOUR-DOMAIN"
		}
		return f.printResult(c, status.Members, text)
	})
}

// removeServer takes a server out of the cluster. Unless interactive (c.typed), warnings require -yes. left is the -json result type.
func (f *serverFlags) removeServer(ctx context.Context, c *console, server string) error {
	var logins []string
	if strings.ContainsAny(server, "@:") {
		server = toSSHAddress(server)
		current, _ := c.places.contexts.ReadCurrent() // withCluster reports both errors
		saved, _ := c.places.contexts.LoadContext(cmp.Or(f.context, c.getenv("CONTEXT"), current))
		if !slices.Contains(saved.Addresses, server) { // a server in the context may be down, so do not require a login
			logins = []string{server}
		}
	}
	return f.withCluster(ctx, c, logins, func(cluster *servers.Cluster) error {
		removal, err := cluster.PlanRemoval(ctx, server)
		if err != nil {
			return err
		} else if !removal.Status.Quorum || servers.CostsMajority(removal.Status, removal.Node) {
			return fmt.Errorf("without %s too few voters are up; bring one back first, or see: meshnode help recover", server)
		}
		err = refuseLastCopy(ctx, removal.Client, removal.Node)
		if err == nil && removal.IsReachable() {
			err = removal.Status.CheckSpare(removal.Node)
		}
		if err != nil {
			return err
		}
		warnings := append(listLosses(ctx, removal.Client, removal.Status, removal.Node), removal.CheckDNSRecords(ctx)...)
		if !confirmLosses(c, warnings, f.yes) {
			return quiet{exitRefused}
		} else if len(warnings) > 0 && !c.typed && !f.yes {
			c.say("meshnode: nothing was changed; to continue, add -yes")
			return quiet{exitRefused}
		}
		if err := removal.Run(ctx); err != nil {
			return err
		} else if removal.Node == "" {
			return f.printResult(c, left{}, server+" is out of the context; if meshnode members still lists it, remove it by that name")
		}
		for _, state := range removal.Status.ListReplications() {
			if state.Has(removal.Node) {
				c.say("%s lacks a standby now; to put one on another server: meshnode db replicate", state.Name())
			}
		}
		return f.printResult(c, left{Left: true, Stopped: true}, removal.Node+" is removed")
	})
}

// renewSavedKey refreshes the copy of the cluster key that "server add" saved, and reports whether it did.
func (t *target) renewSavedKey(ctx context.Context, c *console) bool {
	r, _ := t.resolveContext(c) // the command already resolved this context
	if r == nil || r.name == "" || !stat.IsRegular(c.places.contexts.KeyPath(r.name)) {
		return false
	}
	err := (&serverFlags{context: r.name}).withCluster(ctx, c, nil, (*servers.Cluster).FetchKey)
	if err != nil {
		c.say("warning: %s still has the previous key: %v", c.places.contexts.KeyPath(r.name), err)
	}
	return err == nil
}
