package spec

import (
	"reflect"
	"slices"
)

// ChangedApps returns the names of the apps that were created, modified or deleted since an earlier configuration.
func (c *Cluster) ChangedApps(before *Cluster) (names []string) {
	if c == before {
		return nil
	}
	kept := 0
	for name := range c.Apps { // an App is too large to copy for one field
		was := before.Apps[name].Modified
		if was != 0 {
			kept++
		}
		if c.Apps[name].Modified != was {
			names = append(names, name)
		}
	}
	if kept == len(before.Apps) {
		return names
	}
	for name := range before.Apps {
		if _, exists := c.Apps[name]; !exists {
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
		return !reflect.DeepEqual(c.Apps[name].withoutRollout(), before.Apps[name].withoutRollout())
	})
}

func (a App) withoutRollout() App {
	a.Standing = Standing{Created: a.Created, Learned: a.Learned}
	return a
}
