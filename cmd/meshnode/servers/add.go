package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

// AddOptions are the flags of "server add".
type AddOptions struct {
	Flags setup.Variables // node flags for the new servers
	// Key, if set, is the key for a new cluster, instead of the saved or a generated key.
	Key    string
	NewKey func() (string, error)
	// OpenFirewall allows changes to ufw and firewalld. Force continues despite a wrong clock or an HTTP(S) port that is in use.
	OpenFirewall, Force bool
}

type addOperation struct {
	*Cluster
	AddOptions
	members, newServers []*server
	lastStatus          api.Status // zero if there is no cluster yet
	network             network    // the address chosen for each server's peer traffic
}

// Add joins the given servers to the cluster through a setup agent on each, and returns the cluster's status once they are serving.
func (c *Cluster) Add(ctx context.Context, opts AddOptions) (api.Status, error) {
	if err := c.resetFormerMembers(); err != nil {
		return api.Status{}, cmp.Or(ctx.Err(), err)
	}
	a := &addOperation{Cluster: c, AddOptions: opts,
		newServers: c.filterServers(func(s *server) bool { return s.inArgs && !s.isMember() })}
	for _, step := range []func() error{a.findClusterAndKey, a.checkServers, a.connectServers, a.installNodeJS, a.saveKeyAndFirstServer} {
		if err := step(); err != nil {
			return api.Status{}, cmp.Or(ctx.Err(), err)
		}
	}
	for _, s := range a.members {
		err := s.checkUserChange(ctx)
		if err != nil && s.inArgs {
			return api.Status{}, cmp.Or(ctx.Err(), s.prefixError(err))
		}
		if err != nil { // the new server may be its replacement
			s.report("warning: " + err.Error())
		}
	}
	for _, s := range c.filterServers(func(s *server) bool { return s.inArgs }) {
		if err := a.startServer(ctx, s); err != nil {
			return api.Status{}, cmp.Or(ctx.Err(), s.prefixError(err))
		}
	}
	return a.lastStatus, nil
}

func (a *addOperation) findClusterAndKey() (err error) {
	saved, err := a.opts.Contexts.LoadKey(a.opts.Context)
	if err != nil {
		return err
	}
	if a.members, err = a.listMembers(); err != nil {
		return err
	}
	if a.Key = cmp.Or(a.Key, saved); len(a.members) > 0 && a.isInContext(a.members[0]) {
		a.Key = a.members[0].Key
	}
	if err := forEach(a.servers, a.checkSameCluster); err != nil {
		return err
	}
	switch {
	case len(a.members) > 0:
		if a.lastStatus = a.members[0].Status; !a.lastStatus.Quorum {
			return errors.New("the cluster has no majority, so no server can join; see: meshnode status")
		}
		if err := forEach(a.members, a.checkNotNewer); err != nil && len(a.newServers) > 0 {
			return err
		}
		isIsolated := a.lastStatus.Settings[spec.SettingIsolation] == spec.IsolationOn ||
			!slices.ContainsFunc(a.lastStatus.Members, func(m api.MemberStatus) bool { return m.Status == "alive" && !m.Isolates })
		if !isIsolated && len(a.newServers) > 0 && !a.Force {
			return errors.New("this cluster does not isolate projects, so apps would have other rights on a new server; " +
				"convert it first: meshnode help isolate (or go on with -force)")
		}
	// IsFounding: an earlier run began to create the cluster, but never saw its first server running.
	case len(a.savedContext.Addresses) > 0 && !a.savedContext.IsFounding:
		return fmt.Errorf("no server of the context %s is in its cluster; name one that is: "+
			"meshnode context add -replace %[1]s ssh://LOGIN; "+
			"if all are lost, begin anew after: meshnode context delete %[1]s", a.opts.Context)
	case a.startupSettings(a.newServers[0]).Temporary:
		return errors.New("a temporary server cannot found a cluster; add the first one without -temporary")
	case a.Key == "":
		a.Key, err = a.NewKey()
	}
	return err
}

func (a *addOperation) checkSameCluster(s *server) error {
	switch {
	case s.err != nil && len(a.members) == 0:
		return fmt.Errorf("%w; if all servers of %s are lost, begin anew after: meshnode context delete %[2]s", s.err, a.opts.Context)
	case errors.Is(s.err, errGone):
	case s.err != nil:
		s.report("warning: " + s.err.Error())
	case s.isMember() && s.Key == "":
		return errors.New("its cluster runs with -insecure; add servers to it by hand")
	case !s.inArgs && len(a.members) > 0:
	case (s.HasState || s.Key != "") &&
		(s.Key == "" || s.Key != a.Key):
		return fmt.Errorf("it belongs to another cluster; to use that one: meshnode context add NAME %s; to give it up, stop meshnode "+
			"there, and move %s and /etc/meshnode away", api.ShellQuote(s.addr), s.DataDir)
	case s.HasState && (len(a.members) == 0 || s.Status.Node == ""): // has a node's data, but only a running node reports its cluster
		return fmt.Errorf("%w; or, to add it as a new server, stop the service and move %s away", errStopped, s.DataDir)
	}
	return nil
}

func (a *addOperation) startupSettings(s *server) config.Settings {
	v := setup.Variables{"bind": s.Variables["bind"], "advertise": s.Variables["advertise"], "temporary": s.Variables["temporary"]}
	maps.Copy(v, a.Flags)
	settings, _, _ := config.Load([]string{"-data-dir=/"}, v.Environ()) // the node itself reports errors in its env file
	return settings
}

func (a *addOperation) sitePorts() []string {
	return []string{cmp.Or(a.lastStatus.Settings[spec.SettingHTTPPort], "80"), cmp.Or(a.lastStatus.Settings[spec.SettingHTTPSPort], "443")}
}

func (a *addOperation) checkServers() error {
	return forEach(a.filterServers(func(s *server) bool { return s.inArgs }), func(s *server) error {
		if s.isMember() && !s.Variables.Contains(a.Flags) {
			return errors.New("it is a member, with other flags; change them in /etc/meshnode/meshnode.env there, and restart the service")
		} else if s.isMember() {
			return nil
		}
		problems := s.Blockers
		if s.ssh.DataDir != "" {
			problems = append(problems, "leave the folder out of its address; for another disk, mount that at /var/lib/meshnode")
		}
		if name := a.Flags["node"]; FindMember(a.lastStatus, name).Status == "alive" {
			problems = append(problems, "another server is called "+name+"; choose another -node")
		}
		warnings, err := callAgent(s, setup.CheckPorts, a.sitePorts())
		if s.clockOffset.Abs() > time.Minute && !s.ClockSynced {
			warnings = append(warnings, fmt.Sprintf("its clock differs from this machine's by %s; run there: timedatectl set-ntp true",
				s.clockOffset.Abs().Round(time.Minute)))
		}
		for _, warning := range warnings {
			if a.Force {
				s.report("warning: " + warning)
			} else {
				problems = append(problems, warning+" (or go on with -force)")
			}
		}
		if len(problems) > 0 {
			return errors.New(strings.Join(problems, "\n"))
		}
		return err
	})
}

func (a *addOperation) installNodeJS() error {
	return forEach(a.newServers, func(s *server) error { return runOnAgent(s, setup.InstallNodeJS, api.None{}) })
}

// saveKeyAndFirstServer runs before any service starts, so that a rerun with any arguments finds a half-created cluster.
func (a *addOperation) saveKeyAndFirstServer() error {
	if err := a.saveKey(a.Key); err != nil || len(a.members) > 0 {
		return err
	}
	return a.addToContext(a.newServers[0])
}

// addToContext saves s in the client's address list for the cluster. It skips temporary servers, whose addresses are soon reassigned.
func (a *addOperation) addToContext(s *server) error {
	if !slices.Contains(a.savedContext.Addresses, s.addr) && (!s.memberStatus().Temporary || len(a.savedContext.Addresses) == 0) {
		a.savedContext.Addresses = append(a.savedContext.Addresses, s.addr)
	}
	a.savedContext.IsFounding = !s.isMember()
	if s.isMember() {
		a.savedContext.Remember(s.addr, s.Status)
	}
	current, err := a.opts.Contexts.ReadCurrent()
	if err = cmp.Or(err, a.opts.Contexts.SaveContext(a.opts.Context, a.savedContext)); err != nil || current != "" {
		return err
	}
	return a.opts.Contexts.SetCurrent(a.opts.Context)
}

func (a *addOperation) startServer(ctx context.Context, s *server) error {
	if !s.isMember() {
		if err := runOnAgent(s, setup.StartService, a.chooseVariables(s)); err != nil {
			return err
		}
	}
	if err := s.refreshStatus(ctx); err != nil {
		return err
	} else if a.lastStatus.Cluster != "" && s.Status.Cluster != a.lastStatus.Cluster {
		return fmt.Errorf("it has the data of another cluster with the same key; stop meshnode there, and move %s away", s.DataDir)
	}
	if err := cmp.Or(a.addToContext(s), s.grantSocket()); err != nil {
		return err
	}
	err := s.checkUserChange(ctx) // first, or the wait for its workers would hide the cause
	if err != nil {
		return err
	}
	if err := cmp.Or(AwaitServing(ctx, s.newClient(), a.lastStatus), s.refreshStatus(ctx)); err != nil {
		return err
	}
	a.lastStatus = s.Status
	s.report(fmt.Sprintf("serves as %s at %s", s.Status.Node, s.memberStatus().Addr))
	return nil
}

// grantSocket gives the SSH user access to the node's socket, because everyday commands cannot prompt for a sudo password.
func (s *server) grantSocket() error {
	if !s.account.needsPassword {
		return nil
	}
	granted, err := callAgent(s, setup.GrantSocket, s.account.uid)
	if granted {
		s.report(s.account.name + " may run meshnode's commands without a password, which equals the rights of root")
	} else if err == nil {
		s.report(fmt.Sprintf("warning: for other commands, run there: sudo setfacl -m u:%s:rw %s/%s", s.account.name, s.DataDir,
			config.SocketName))
	}
	return err
}

// maxJoinAddresses limits the join list. A few addresses are enough to find the cluster again after a disk is wiped.
const maxJoinAddresses = 5

func (a *addOperation) chooseVariables(s *server) setup.Variables {
	v := setup.Variables{"key": a.Key, "node": chooseName(s, a.lastStatus)}
	var join []string
	for _, peer := range a.listPeers() { // starts with a member or a new cluster's first server
		if target, known := a.network[peer]; known && len(join) < maxJoinAddresses {
			join = append(join, target.Addr.String())
		}
	}
	v["join"] = strings.Join(join, ",")
	maps.Copy(v, a.Flags)
	return v
}

var invalidNameChars = regexp.MustCompile(`[^A-Za-z0-9.-]+`)

// chooseName prefers the host name. Only the server at the same address may reuse a node name, since apps can be pinned to that name.
func chooseName(s *server, cluster api.Status) string {
	if s.HasState {
		return s.Variables["node"]
	}
	isFree := func(name string) bool {
		m := FindMember(cluster, name)
		addr, _ := netip.ParseAddrPort(m.Addr) // zero for an unknown name
		return name != "" && !strings.HasPrefix(name, "localhost") &&
			(m.Node == "" || slices.Contains(s.Addresses, addr.Addr()))
	}
	host := invalidNameChars.ReplaceAllString(s.Hostname, "-")
	names := []string{s.Variables["node"], host}
	if _, err := netip.ParseAddr(s.ssh.Host); err != nil {
		label, _, _ := strings.Cut(s.ssh.Host, ".")
		names = append(names, invalidNameChars.ReplaceAllString(label, "-"))
	}
	if strings.HasPrefix(host, "localhost") {
		host = "server"
		names = append(names, host)
	}
	for n := 2; !slices.ContainsFunc(names, isFree); n++ {
		names = append(names, fmt.Sprintf("%s-%d", host, n))
	}
	return names[slices.IndexFunc(names, isFree)]
}
