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

	"meshnode/cmd/meshnode/setup"
	"meshnode/node/api"
	"meshnode/node/config"
	"meshnode/store/spec"
)

// AddOptions are the flags of server add.
type AddOptions struct {
	Flags setup.Variables
	// Key founds the cluster, in place of the saved key or a new one.
	Key    string
	NewKey func() (string, error)
	// OpenFirewall allows changes to ufw and firewalld. Force goes on despite a wrong clock or a taken port of the sites.
	OpenFirewall, Force bool
}

// addition is one run of server add.
type addition struct {
	*Cluster
	AddOptions
	members, newcomers []*server
	before             api.Status // zero if there is no cluster yet
	network            network
}

// Add makes the named servers members, and returns the cluster's status when they serve.
func (c *Cluster) Add(ctx context.Context, o AddOptions) (api.Status, error) {
	a := &addition{Cluster: c, AddOptions: o, newcomers: c.filter(func(s *server) bool { return s.isNamed && !s.isMember() })}
	for _, step := range []func() error{a.findCluster, a.checkServers, a.connectServers, a.addNodeJS, a.recordFounder} {
		if err := step(); err != nil {
			return api.Status{}, cmp.Or(ctx.Err(), err)
		}
	}
	for _, s := range c.filter(func(s *server) bool { return s.isNamed }) {
		if err := a.startServer(ctx, s); err != nil {
			return api.Status{}, cmp.Or(ctx.Err(), s.nameError(err))
		}
	}
	return a.before, nil
}

// findCluster decides whether there is a cluster, and which key it has.
func (a *addition) findCluster() (err error) {
	saved, err := a.o.Contexts.LoadKey(a.o.Context)
	if err != nil {
		return err
	}
	if a.members, err = a.listMembers(); err != nil {
		return err
	}
	if a.Key = cmp.Or(a.Key, saved); len(a.members) > 0 && slices.Contains(a.saved.Addresses, a.members[0].addr) {
		a.Key = a.members[0].Key
	}
	if err := forEach(a.servers, a.checkOwnership); err != nil {
		return err
	}
	switch {
	case len(a.members) > 0:
		if a.before = a.members[0].Status; !a.before.Quorum {
			return errors.New("the cluster has no majority, so no server can join; see: meshnode status")
		}
		if err := forEach(a.members, a.checkNotNewer); err != nil && len(a.newcomers) > 0 {
			return err
		}
		if a.before.Settings[spec.SettingIsolation] != spec.IsolationOn && len(a.newcomers) > 0 && !a.Force {
			return errors.New("this cluster does not isolate projects, so apps would have other rights on a new server; " +
				"convert it first: meshnode help isolate (or go on with -force)")
		}
	case len(a.saved.Addresses) > 0 && !a.saved.IsFounding:
		return fmt.Errorf("no server of the context %s has its cluster; name one that has: "+
			"meshnode context add -replace %[1]s ssh://LOGIN; "+
			"if all are lost, begin anew after: meshnode context delete %[1]s", a.o.Context)
	case a.readSettings(a.newcomers[0]).Temporary:
		return errors.New("a temporary server cannot found a cluster; add the first one without -temporary")
	case a.Key == "":
		a.Key, err = a.NewKey()
	}
	return err
}

func (a *addition) checkOwnership(s *server) error {
	switch {
	case s.err != nil && len(a.members) == 0:
		return fmt.Errorf("%w; if all servers of %s are lost, begin anew after: meshnode context delete %[2]s", s.err, a.o.Context)
	case s.err != nil:
		s.say("warning: " + s.err.Error())
	case s.isMember() && s.Key == "":
		return errors.New("its cluster runs with -insecure; add servers to it by hand")
	case !s.isNamed && len(a.members) > 0:
	case (s.HasState || s.Key != "") && (s.Key == "" || s.Key != a.Key):
		return fmt.Errorf("it belongs to another cluster; to use that one: meshnode context add NAME %s; to give it up, stop meshnode "+
			"there, and move %s and /etc/meshnode away", api.Word(s.addr), s.DataDir)
	case s.HasState && (len(a.members) == 0 || s.Status.Node == ""): // only a running node tells its cluster and its version
		return fmt.Errorf("%w; or, to add it as a new server, stop the service and move %s away", errStopped, s.DataDir)
	}
	return nil
}

// readSettings returns those that a new server would start with.
func (a *addition) readSettings(s *server) config.Settings {
	v := setup.Variables{"bind": s.Variables["bind"], "advertise": s.Variables["advertise"], "temporary": s.Variables["temporary"]}
	maps.Copy(v, a.Flags)
	settings, _, _ := config.Load([]string{"-data-dir=/"}, v.Environ()) // the node reports mistakes in its file
	return settings
}

func (a *addition) sitePorts() []string {
	return []string{cmp.Or(a.before.Settings[spec.SettingHTTPPort], "80"), cmp.Or(a.before.Settings[spec.SettingHTTPSPort], "443")}
}

func (a *addition) checkServers() error {
	return forEach(a.filter(func(s *server) bool { return s.isNamed }), func(s *server) error {
		if s.isMember() && !s.Variables.Contains(a.Flags) {
			return errors.New("it is a member, with other flags; change them in /etc/meshnode/meshnode.env there, and restart the service")
		} else if s.isMember() {
			return nil
		}
		problems := s.Obstacles
		if s.ssh.DataDir != "" {
			problems = append(problems, "leave the folder out of its address; for another disk, mount that at /var/lib/meshnode")
		}
		if name := a.Flags["node"]; FindMember(a.before, name).Status == "alive" {
			problems = append(problems, "another server is called "+name+"; choose another -node")
		}
		doubts, err := callAgent(s, setup.CheckPorts, a.sitePorts())
		if s.clockOffset.Abs() > time.Minute && !s.HasTrueTime {
			doubts = append(doubts, fmt.Sprintf("its clock differs from this machine's by %s; run there: timedatectl set-ntp true",
				s.clockOffset.Abs().Round(time.Minute)))
		}
		for _, doubt := range doubts {
			if a.Force {
				s.say("warning: " + doubt)
			} else {
				problems = append(problems, doubt+" (or go on with -force)")
			}
		}
		if len(problems) > 0 {
			return errors.New(strings.Join(problems, "\n"))
		}
		return err
	})
}

func (a *addition) addNodeJS() error {
	return forEach(a.newcomers, func(s *server) error { return tellAgent(s, setup.AddNodeJS, api.None{}) })
}

// recordFounder comes before the first service starts, so that a repeat with any arguments finds that server.
func (a *addition) recordFounder() error {
	if err := a.saveKey(a.Key); err != nil || len(a.members) > 0 {
		return err
	}
	return a.addToContext(a.newcomers[0])
}

// addToContext leaves out temporary servers, whose addresses will soon be a stranger's.
func (a *addition) addToContext(s *server) error {
	if !slices.Contains(a.saved.Addresses, s.addr) && (!s.self().Temporary || len(a.saved.Addresses) == 0) {
		a.saved.Addresses = append(a.saved.Addresses, s.addr)
	}
	a.saved.IsFounding = !s.isMember()
	current, err := a.o.Contexts.ReadCurrent()
	if err = cmp.Or(err, a.o.Contexts.SaveContext(a.o.Context, a.saved)); err != nil || current != "" {
		return err
	}
	return a.o.Contexts.SetCurrent(a.o.Context)
}

func (a *addition) startServer(ctx context.Context, s *server) error {
	if !s.isMember() {
		if err := tellAgent(s, setup.StartService, a.chooseVariables(s)); err != nil {
			return err
		}
	}
	if err := s.refreshStatus(ctx); err != nil {
		return err
	} else if a.before.Cluster != "" && s.Status.Cluster != a.before.Cluster {
		return fmt.Errorf("it has the data of another cluster with the same key; stop meshnode there, and move %s away", s.DataDir)
	}
	if err := cmp.Or(a.addToContext(s), s.grantSocket()); err != nil {
		return err
	}
	if err := cmp.Or(AwaitServing(ctx, s.newClient(), a.before), s.refreshStatus(ctx)); err != nil {
		return err
	}
	a.before = s.Status
	s.say(fmt.Sprintf("serves as %s at %s", s.Status.Node, s.self().Addr))
	return nil
}

// grantSocket is for daily commands, which cannot ask for sudo's password.
func (s *server) grantSocket() error {
	if !s.account.needsPassword {
		return nil
	}
	granted, err := callAgent(s, setup.GrantSocket, s.account.uid)
	if granted {
		s.say(s.account.name + " may run meshnode's commands without a password, which equals the rights of root")
	} else if err == nil {
		s.say(fmt.Sprintf("warning: for other commands, run there: sudo setfacl -m u:%s:rw %s/%s", s.account.name, s.DataDir,
			config.SocketName))
	}
	return err
}

// maxJoinAddresses are enough to find a cluster again after a wiped disk.
const maxJoinAddresses = 5

func (a *addition) chooseVariables(s *server) setup.Variables {
	v := setup.Variables{"key": a.Key, "node": chooseName(s, a.before)}
	var join []string
	for _, peer := range a.listPeers() { // the first one founds, or is a member
		if at, known := a.network[peer]; known && len(join) < maxJoinAddresses {
			join = append(join, at.Addr.String())
		}
	}
	v["join"] = strings.Join(join, ",")
	maps.Copy(v, a.Flags)
	return v
}

var notInName = regexp.MustCompile(`[^A-Za-z0-9.-]+`)

// chooseName prefers the host name. A name in use is taken only by the server at its address, because pinned apps follow names.
func chooseName(s *server, cluster api.Status) string {
	if s.HasState {
		return s.Variables["node"]
	}
	isFree := func(name string) bool {
		m := FindMember(cluster, name)
		at, _ := netip.ParseAddrPort(m.Addr) // zero for an unknown name
		return name != "" && !strings.HasPrefix(name, "localhost") &&
			(m.Node == "" || slices.Contains(s.Addresses, at.Addr()))
	}
	host := notInName.ReplaceAllString(s.Hostname, "-")
	names := []string{s.Variables["node"], host}
	if _, err := netip.ParseAddr(s.ssh.Host); err != nil {
		label, _, _ := strings.Cut(s.ssh.Host, ".")
		names = append(names, notInName.ReplaceAllString(label, "-"))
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
