package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/Masterminds/semver/v3"

	"meshnode/cmd/meshnode/setup"
	"meshnode/node/api"
)

// Upgrade brings one server after the other to this client's version. force also goes back to an older one, and past servers that are down.
func (c *Cluster) Upgrade(ctx context.Context, force bool) (api.Status, error) {
	members, err := c.needMembers()
	if err != nil {
		return api.Status{}, err
	}
	if !force {
		if err := cmp.Or(CheckSettled(members[0].Status), forEach(c.servers, c.checkUpgradable)); err != nil {
			return api.Status{}, fmt.Errorf("%w (or go on with -force)", err)
		}
	}
	if i := slices.IndexFunc(members, func(s *server) bool { return s.self().Role == "leader" }); i >= 0 {
		members[i], members[len(members)-1] = members[len(members)-1], members[i] // so that there is only one election
	}
	for _, s := range members {
		if c.isCurrent(s) {
			s.say("runs this version already")
		} else if err := c.upgradeServer(ctx, s); err != nil {
			return api.Status{}, cmp.Or(ctx.Err(), fmt.Errorf("%w; no further server was upgraded", s.nameError(err)))
		}
	}
	if err := members[0].refreshStatus(ctx); err != nil {
		return api.Status{}, err
	}
	return members[0].Status, c.reportOtherVersions(members[0].Status)
}

func (c *Cluster) isCurrent(s *server) bool { return s.IsInstalled && s.self().Version == c.o.Version }

func (c *Cluster) checkUpgradable(s *server) error {
	if !s.isMember() {
		return cmp.Or(s.err, errStopped)
	}
	if err := c.checkNotNewer(s); err != nil {
		return err
	}
	// A repeat must not pass the server at which the last run has stopped.
	if c.isCurrent(s) && slices.ContainsFunc(c.servers, func(other *server) bool { return !c.isCurrent(other) }) {
		if err := checkNoNewAlarm(api.Status{}, s.Status); err != nil {
			return fmt.Errorf("it has this version, and %w", err)
		}
	}
	return nil
}

func (c *Cluster) upgradeServer(ctx context.Context, s *server) error {
	if err := s.refreshStatus(ctx); err != nil {
		return err
	}
	s.say("upgrading from " + api.ShortVersion(s.self().Version))
	if err := tellAgent(s, setup.Upgrade, api.None{}); err != nil {
		return err
	}
	return awaitStatus(ctx, s.newClient(), func(now api.Status) error {
		return cmp.Or(checkServing(s.Status, now), checkNoNewAlarm(s.Status, now))
	})
}

func checkNoNewAlarm(before, now api.Status) error {
	for _, w := range now.Warnings {
		isSame := func(old api.Warning) bool { return old.Code == w.Code && old.App == w.App }
		if w.Severity == api.SeverityCritical && !slices.ContainsFunc(before.Warnings, isSame) {
			return errors.New(w.What + "; " + w.Remedy)
		}
	}
	return nil
}

func (c *Cluster) reportOtherVersions(status api.Status) (err error) {
	for _, m := range status.Members {
		left := fmt.Errorf("%s still runs %s; name its login: meshnode server upgrade root@%[1]s", m.Node, m.Version)
		switch {
		case m.Version == c.o.Version || m.Status == "left":
		case m.Temporary:
			c.o.Say("warning: %v", left)
		default:
			err = errors.Join(err, left)
		}
	}
	return err
}

func (c *Cluster) checkNotNewer(s *server) error {
	theirs, errTheirs := semver.NewVersion(s.self().Version)
	if ours, err := semver.NewVersion(c.o.Version); err == nil && errTheirs == nil && theirs.GreaterThan(ours) {
		return fmt.Errorf("it runs %s, which is newer than this client; install that version here", s.self().Version)
	}
	return nil
}
