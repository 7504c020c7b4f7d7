package spec

import (
	"reflect"
	"slices"
)

// maxRecent is how many commands a configuration remembers. A reader that is further behind compares all apps.
const maxRecent = 32

// commit is one command, as far as readers of the configuration need to know it.
type commit struct {
	from, to uint64 // the index before and after it
	app      string // the only app that it may have changed; empty = none
}

// Record notes that one command has made c of before, and has changed no app but the named one, which may be empty.
func (c *Cluster) Record(before *Cluster, app string) {
	kept := before.recent[max(len(before.recent)+1-maxRecent, 0):]
	c.recent = append(slices.Clip(kept), commit{before.Index, c.Index, app})
}

// RecordAny is Record for a command that may have changed any apps. If it changed several, readers compare all apps.
func (c *Cluster) RecordAny(before *Cluster) {
	switch names := c.compareApps(before); len(names) {
	case 0:
		c.Record(before, "")
	case 1:
		c.Record(before, names[0])
	default:
		c.recent = nil
	}
}

// since returns the commands that have made c of an earlier configuration, if it remembers all of them.
func (c *Cluster) since(before *Cluster) ([]commit, bool) {
	i := slices.IndexFunc(c.recent, func(m commit) bool { return m.from == before.Index })
	if i < 0 || c.recent[len(c.recent)-1].to != c.Index {
		return nil, false
	}
	return c.recent[i:], true
}

// ChangedApps returns the names of the apps that were created, modified or deleted since an earlier configuration.
func (c *Cluster) ChangedApps(before *Cluster) (names []string) {
	if c == before {
		return nil
	}
	commits, known := c.since(before)
	if !known {
		return c.compareApps(before)
	}
	for _, m := range commits {
		if c.Apps.Named(m.app).Modified != before.Apps.Named(m.app).Modified && !slices.Contains(names, m.app) {
			names = append(names, m.app)
		}
	}
	return names
}

func (c *Cluster) compareApps(before *Cluster) (names []string) {
	kept := 0
	for name := range c.Apps.Names() {
		existed := before.Apps.Has(name)
		if existed {
			kept++
		}
		if !existed || c.Apps.Named(name).Modified != before.Apps.Named(name).Modified {
			names = append(names, name)
		}
	}
	if kept == before.Apps.Len() {
		return names
	}
	for name := range before.Apps.Names() {
		if !c.Apps.Has(name) {
			names = append(names, name)
		}
	}
	return names
}

// OnlyRollouts returns the changed apps, and reports whether nothing but their releases, rollouts and places has
// changed. That holds for most commits: a rollout has one for each server. before may be nil.
func (c *Cluster) OnlyRollouts(before *Cluster) (names []string, only bool) {
	if before == nil || !reflect.DeepEqual(c.Settings, before.Settings) {
		return nil, false
	}
	names = c.ChangedApps(before)
	return names, !slices.ContainsFunc(names, func(name string) bool {
		return !reflect.DeepEqual(c.Apps.Named(name).withoutRollout(), before.Apps.Named(name).withoutRollout())
	})
}

// MidRollout reports whether every command since an earlier configuration belongs to a rollout that is still under way,
// and changes no setting of its app.
func (c *Cluster) MidRollout(before *Cluster) bool {
	commits, known := c.since(before)
	if !known || slices.ContainsFunc(commits, func(m commit) bool {
		rollout := c.Apps.Named(m.app).Rollout
		return !rollout.Open() || rollout.Hold > 0 || c.Apps.Named(m.app).Ran != before.Apps.Named(m.app).Ran
	}) {
		return false
	}
	_, only := c.OnlyRollouts(before)
	return only
}

func (a App) withoutRollout() App {
	a.Standing = Standing{Created: a.Created, Learned: a.Learned}
	return a
}
