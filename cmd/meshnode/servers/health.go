package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/node/portable/api"
)

// servingTimeout is how long a server may take to join, fetch its apps and start them.
const servingTimeout = 5 * time.Minute

// FindMember returns the member named node, or the zero value if there is none.
func FindMember(s api.Status, node string) api.MemberStatus {
	if i := slices.IndexFunc(s.Members, func(m api.MemberStatus) bool { return m.Node == node }); i >= 0 {
		return s.Members[i]
	}
	return api.MemberStatus{}
}

// CheckSafeToRestart returns an error if the cluster cannot currently tolerate a node restart.
func CheckSafeToRestart(s api.Status) error {
	for _, m := range s.Members {
		if m.Status != "alive" && m.Status != "left" && !m.Temporary {
			return fmt.Errorf("%s is down; bring it back first, or give it up: meshnode server remove %s", m.Node, api.ShellQuote(m.Node))
		}
	}
	switch {
	case !s.Quorum:
		return errors.New("the cluster has no majority; see: meshnode status")
	case len(s.Deployments) > 0:
		return errors.New("a deploy is under way; try again after its end")
	}
	return nil
}

// hasAllWorkers also counts workers that have finished, such as jobs between runs.
func hasAllWorkers(app api.AppStatus) bool { return app.Ready+app.Ended >= app.Workers }

// checkServing returns an error until the server has joined and caught up (Raft Index), and previously healthy apps have recovered.
func checkServing(before, current api.Status) error {
	if self := FindMember(current, current.Node); current.Cluster == "" ||
		!current.Quorum ||
		self.Status != "alive" ||
		self.Role == "" ||
		current.Index < before.Index {
		return errors.New("it has not joined the cluster; run there: meshnode doctor")
	}
	for _, m := range before.Members {
		if m.Status == "alive" && !m.Temporary && FindMember(current, m.Node).Status != "alive" {
			return fmt.Errorf("it does not reach %s; run there: meshnode doctor", m.Node)
		}
	}
	for _, app := range current.Apps {
		i := slices.IndexFunc(before.Apps, func(old api.AppStatus) bool { return old.App == app.App })
		if i >= 0 &&
			before.Apps[i].Workers > 0 &&
			hasAllWorkers(before.Apps[i]) &&
			!app.Stopped &&
			(!hasAllWorkers(app) || (app.Workers == 0 && before.Apps[i].Ready > 0)) {
			return fmt.Errorf("%s has %d of %d workers ready; see: meshnode describe %s", app.App, app.Ready, app.Workers,
				api.ShellQuote(app.App))
		}
	}
	return nil
}

// AwaitServing waits until client's server has joined and its apps have recovered, compared with the earlier status before.
func AwaitServing(ctx context.Context, client *api.Client, before api.Status) error {
	return awaitStatus(ctx, client, func(current api.Status) error { return checkServing(before, current) })
}

// checkUserChange has the server's node start a process as a project's user.
func (s *server) checkUserChange(ctx context.Context) error {
	client := s.newClient()
	defer client.Close()
	check, err := api.Ask(ctx, client, api.OpTryUser, api.None{})
	if err != nil {
		return connect.UnwrapDialError(err)
	}
	if check.State != api.CheckWell {
		return errors.New(check.What + "; " + cmp.Or(check.Remedy, "repeat the command"))
	}
	return nil
}

func awaitStatus(ctx context.Context, client *api.Client, check func(api.Status) error) (lastErr error) {
	waitCtx, cancel := context.WithTimeout(ctx, servingTimeout)
	defer cancel()
	for current, err := range api.Watch(waitCtx, client, api.OpStatus, api.None{}) {
		if err == nil {
			err = check(current)
		}
		if err == nil {
			return nil
		} else if errors.Is(err, errDisconnected) {
			return errDisconnected
		} else if waitCtx.Err() == nil {
			lastErr = connect.UnwrapDialError(err)
		}
	}
	return cmp.Or(ctx.Err(), fmt.Errorf("after %s, %w", servingTimeout, cmp.Or(lastErr, waitCtx.Err())))
}
