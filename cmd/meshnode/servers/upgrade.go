package servers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/node/portable/api"
)

// Upgrade upgrades the servers to this client's version, one at a time. force allows downgrades and skips servers that are down.
func (c *Cluster) Upgrade(ctx context.Context, force bool) (api.Status, error) {
	members, err := c.requireMembers()
	if err != nil {
		return api.Status{}, err
	}
	if !force {
		if err := cmp.Or(CheckSafeToRestart(members[0].Status), forEach(c.servers, c.checkUpgradable)); err != nil {
			return api.Status{}, fmt.Errorf("%w (or go on with -force)", err)
		}
	}
	for _, s := range moveLeaderLast(members) {
		err := c.upgradeServer(ctx, s)
		if err == nil {
			err = runOnAgent(s, setup.UpdateService, api.None{})
		}
		if err == nil {
			err = s.checkUserChange(ctx)
		}
		if err != nil {
			return api.Status{}, cmp.Or(ctx.Err(), fmt.Errorf("%w; no further server was upgraded", s.prefixError(err)))
		}
	}
	if err := members[0].refreshStatus(ctx); err != nil {
		return api.Status{}, err
	}
	return members[0].Status, c.reportOtherVersions(members[0].Status)
}

// moveLeaderLast changes the order so that there is only one election.
func moveLeaderLast(members []*server) []*server {
	i := slices.IndexFunc(members, func(s *server) bool { return s.memberStatus().Role == "leader" })
	if i >= 0 {
		members[i], members[len(members)-1] = members[len(members)-1], members[i]
	}
	return members
}

func (c *Cluster) isUpToDate(s *server) bool {
	return s.HasSameBinary && s.memberStatus().Version == c.opts.Version
}

func (c *Cluster) checkUpgradable(s *server) error {
	if errors.Is(s.err, errGone) || s.IsRemoved {
		return nil
	}
	if !s.isMember() {
		return cmp.Or(s.err, errStopped)
	}
	if err := c.checkNotNewer(s); err != nil {
		return err
	}
	// After a partial upgrade, critical warnings on an upgraded server may be why the last run stopped, so do not continue.
	if c.isUpToDate(s) && slices.ContainsFunc(c.servers, func(other *server) bool { return !c.isUpToDate(other) }) {
		if err := checkNoNewCritical(api.Status{}, s.Status); err != nil {
			return fmt.Errorf("it has this version, and %w", err)
		}
	}
	return nil
}

func (c *Cluster) upgradeServer(ctx context.Context, s *server) error {
	if c.isUpToDate(s) {
		s.report("runs this version already")
		return nil
	}
	if err := s.refreshStatus(ctx); err != nil {
		return err
	}
	s.report("upgrading from " + api.ShortVersion(s.memberStatus().Version))
	if err := runOnAgent(s, setup.Upgrade, api.None{}); err != nil {
		return err
	}
	return awaitStatus(ctx, s.newClient(), func(current api.Status) error {
		return cmp.Or(checkServing(s.Status, current), checkNoNewCritical(s.Status, current))
	})
}

func checkNoNewCritical(before, current api.Status) error {
	for _, w := range current.Warnings {
		isSame := func(old api.Warning) bool { return old.Code == w.Code && old.App == w.App }
		if w.Severity == api.SeverityCritical && !slices.ContainsFunc(before.Warnings, isSame) {
			return errors.New(w.What + "; " + w.Remedy)
		}
	}
	return nil
}

func (c *Cluster) reportOtherVersions(status api.Status) (err error) {
	for _, m := range status.Members {
		outdated := fmt.Errorf("%s still runs %s; name its login: meshnode server upgrade root@%[1]s", m.Node, api.ShortVersion(m.Version))
		switch {
		case m.Version == c.opts.Version || m.Status == "left":
		case m.Temporary:
			c.opts.Printf("warning: %v", outdated)
		default:
			err = errors.Join(err, outdated)
		}
	}
	return err
}

func (c *Cluster) checkNotNewer(s *server) error {
	version := s.memberStatus().Version
	if isNewer(version, c.opts.Version) {
		return fmt.Errorf("it runs %s, which is newer than this client; install that version here", api.ShortVersion(version))
	}
	return nil
}

// isNewer orders two builds of one number by the time of their commits. It is false if the order is unknown.
func isNewer(version, other string) bool {
	a, errA := semver.NewVersion(version)
	b, errB := semver.NewVersion(other)
	if errA != nil || errB != nil {
		return false
	}
	if !a.Equal(b) {
		return a.GreaterThan(b)
	}

	timeA, _, hasTimeA := strings.Cut(a.Metadata(), ".")
	timeB, _, hasTimeB := strings.Cut(b.Metadata(), ".")
	return hasTimeA && hasTimeB && timeA > timeB
}
