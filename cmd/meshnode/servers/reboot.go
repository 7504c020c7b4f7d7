package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/node/portable/api"
	"meshnode/store/tick"
)

// bootTimeout includes the shutdown, for which the node may take three minutes.
const bootTimeout = 15 * time.Minute

// Reboot is the planned reboot of servers, one at a time.
type Reboot struct {
	// Steps are in their order.
	Steps []RebootStep

	cluster *Cluster
}

// RebootStep is one server of a Reboot.
type RebootStep struct {
	Node string
	// Outages says what is down meanwhile, like "shop-redis is down".
	Outages []string

	server *server
}

// PlanReboot prepares to reboot the servers with these names, or else all permanent ones.
func (c *Cluster) PlanReboot(ctx context.Context, names []string) (*Reboot, error) {
	members, err := c.requireMembers()
	if err != nil {
		return nil, err
	}
	status := members[0].Status
	err = CheckSafeToRestart(status)
	if err != nil {
		return nil, err
	}
	chosen, err := chooseServers(members, names)
	if err != nil {
		return nil, err
	}
	workers, err := api.Ask(ctx, members[0].newClient(), api.OpWorkers, api.WorkersQuery{})
	if err != nil {
		return nil, err
	}
	r := &Reboot{cluster: c}
	for _, s := range moveLeaderLast(chosen) {
		r.Steps = append(r.Steps, RebootStep{Node: s.Status.Node, Outages: listOutages(status, workers, s.Status.Node), server: s})
	}
	return r, nil
}

func chooseServers(members []*server, names []string) (chosen []*server, _ error) {
	status := members[0].Status
	if len(names) == 0 {
		for _, m := range status.Members {
			if m.Status == "alive" && !m.Temporary {
				names = append(names, m.Node)
			}
		}
	}
	for _, name := range names {
		i := slices.IndexFunc(members, func(s *server) bool { return s.Status.Node == name })
		if i < 0 {
			i = slices.IndexFunc(members, func(s *server) bool { return s.ssh.Host == name[strings.LastIndex(name, "@")+1:] })
		}
		switch {
		case i < 0 && FindMember(status, name).Node == "":
			return nil, fmt.Errorf("the cluster has no server %q; see: meshnode members", name)
		case i < 0:
			return nil, fmt.Errorf("the context has no working login for %s; give one: meshnode server add LOGIN", name)
		case !slices.Contains(chosen, members[i]):
			chosen = append(chosen, members[i])
		}
	}
	return chosen, nil
}

// HasHost reports whether one of the servers has that host name.
func (r *Reboot) HasHost(name string) bool {
	return slices.ContainsFunc(r.Steps, func(step RebootStep) bool { return step.server.Hostname == name })
}

// Run stops at the first server that does not come back well. Nothing goes down that the steps do not name.
func (r *Reboot) Run(ctx context.Context) error {
	var confirmed []string // for any server, because an app that has moved is down with its new one
	for _, step := range r.Steps {
		confirmed = append(confirmed, step.Outages...)
	}
	for i, step := range r.Steps {
		err := r.cluster.rebootServer(ctx, step.server, confirmed)
		if ctx.Err() != nil {
			step.server.report("it may still be rebooting" + describeRest(r.Steps[i+1:]))
			return ctx.Err()
		}
		if err != nil {
			return fmt.Errorf("%w%s", step.server.prefixError(err), describeRest(r.Steps[i+1:]))
		}
	}
	return nil
}

func describeRest(steps []RebootStep) string {
	if len(steps) == 0 {
		return ""
	}
	text := "; no further server was rebooted; to go on later: meshnode server reboot"
	for _, step := range steps {
		text += " " + api.ShellQuote(step.Node)
	}
	return text
}

func (c *Cluster) rebootServer(ctx context.Context, s *server, confirmed []string) error {
	if s.refreshStatus(ctx) != nil { // a firewall may have dropped the idle login
		err := c.logInAgain(ctx, s)
		if err != nil {
			return err
		}
	}
	before, err := awaitDispensable(ctx, s, confirmed)
	if err != nil {
		return fmt.Errorf("it was not rebooted: %w", err)
	}
	s.report("rebooting")
	begun := time.Now()
	err = runOnAgent(s, setup.Reboot, api.None{})
	if err != nil && !errors.Is(err, setup.ErrConnectionEnded) {
		return err
	}
	err = c.awaitBoot(ctx, s)
	if err != nil {
		return err
	}
	err = awaitStatus(ctx, s.newClient(), func(current api.Status) error {
		return cmp.Or(checkServing(before, current), checkNoNewCritical(before, current), checkProtected(before, current))
	})
	if err != nil {
		return fmt.Errorf("it has not come back well: %w", err)
	}
	s.report(fmt.Sprintf("back after %s", time.Since(begun).Round(time.Second)))
	return nil
}

// awaitDispensable returns the cluster's status once the server's absence would cost only what is confirmed.
func awaitDispensable(ctx context.Context, s *server, confirmed []string) (status api.Status, _ error) {
	client := s.newClient()
	err := awaitStatus(ctx, client, func(current api.Status) error {
		status = current
		workers, err := api.Ask(ctx, client, api.OpWorkers, api.WorkersQuery{})
		if err != nil {
			return err
		}
		further := listExcept(listOutages(current, workers, current.Node), confirmed...)
		if len(further) > 0 {
			return fmt.Errorf("without it, %s; see: meshnode status", strings.Join(further, ", "))
		}
		return cmp.Or(CheckSafeToRestart(current), current.CheckSpare(current.Node))
	})
	return status, err
}

func (c *Cluster) logInAgain(ctx context.Context, s *server) error {
	if s.login != nil {
		s.login.Close()
	}
	err := c.openRootShell(ctx, s)
	if err != nil {
		return err
	}
	return c.startAgent(s)
}

func (c *Cluster) awaitBoot(ctx context.Context, s *server) error {
	var err error
	for end := time.Now().Add(bootTimeout); time.Now().Before(end) && tick.Sleep(ctx, 3*time.Second); {
		err = c.logInAgain(ctx, s)
		if err == nil && !s.IsRebooting {
			return nil
		}
	}
	return fmt.Errorf("it is not back after %s (%w); look at its console", bootTimeout, cmp.Or(err, errors.New("it still shuts down")))
}

// checkProtected waits for the server's replicas, which the next server's databases need.
func checkProtected(before, current api.Status) error {
	for _, was := range before.ListReplications() {
		state := current.FindReplication(was.App)
		if was.Survives && state != nil && !state.Survives {
			return fmt.Errorf("%s %s: %s", state.Name(), state.Judge(), state.DescribeProblems(""))
		}
	}
	return nil
}
