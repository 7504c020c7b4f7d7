package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/node/api"
)

// servingLimit is how long a server may take to join, fetch its apps and start them.
const servingLimit = 5 * time.Minute

// FindMember returns a server's row of a status; zero if it has none.
func FindMember(s api.Status, node string) api.MemberStatus {
	if i := slices.IndexFunc(s.Members, func(m api.MemberStatus) bool { return m.Node == node }); i >= 0 {
		return s.Members[i]
	}
	return api.MemberStatus{}
}

// CheckSettled refuses to restart a node while the cluster cannot spare it.
func CheckSettled(s api.Status) error {
	for _, m := range s.Members {
		if m.Status != "alive" && m.Status != "left" && !m.Temporary {
			return fmt.Errorf("%s is down; bring it back first, or give it up: meshnode force-leave %s", m.Node, api.Word(m.Node))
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

func hasAllWorkers(app api.AppStatus) bool { return app.Ready+app.Ended >= app.Workers }

// checkServing says what the answering server still lacks. An app that lacked workers before is not waited for.
func checkServing(before, now api.Status) error {
	if self := FindMember(now, now.Node); now.Cluster == "" || !now.Quorum || self.Status != "alive" || self.Role == "" ||
		now.Index < before.Index {
		return errors.New("it has not joined the cluster; run there: meshnode doctor")
	}
	for _, m := range before.Members {
		if m.Status == "alive" && !m.Temporary && FindMember(now, m.Node).Status != "alive" {
			return fmt.Errorf("it does not reach %s; run there: meshnode doctor", m.Node)
		}
	}
	for _, app := range now.Apps {
		i := slices.IndexFunc(before.Apps, func(old api.AppStatus) bool { return old.App == app.App })
		if i >= 0 && hasAllWorkers(before.Apps[i]) && !app.Stopped &&
			(!hasAllWorkers(app) || app.Workers == 0 && before.Apps[i].Ready > 0) {
			return fmt.Errorf("%s has %d of %d workers ready; see: meshnode describe %s", app.App, app.Ready, app.Workers,
				api.Word(app.App))
		}
	}
	return nil
}

// AwaitServing returns when the server that a client talks to is a member, and the apps have their workers as they had before.
func AwaitServing(ctx context.Context, client *api.Client, before api.Status) error {
	return awaitStatus(ctx, client, func(now api.Status) error { return checkServing(before, now) })
}

func awaitStatus(ctx context.Context, client *api.Client, check func(api.Status) error) (lack error) {
	bounded, cancel := context.WithTimeout(ctx, servingLimit)
	defer cancel()
	for now, err := range api.Watch(bounded, client, api.OpStatus, api.None{}) {
		if err == nil {
			err = check(now)
		}
		if err == nil {
			return nil
		} else if errors.Is(err, errDisconnected) {
			return errDisconnected
		} else if bounded.Err() == nil {
			lack = connect.PlainError(err)
		}
	}
	return cmp.Or(ctx.Err(), fmt.Errorf("after %s, %w", servingLimit, cmp.Or(lack, bounded.Err())))
}
