package spec

import (
	"slices"
	"strings"
)

// An override is a setting that an operator has changed without editing the app file. It outlasts later deploys of that file.

// Keys of overrides. The key of a variable, secret or not, is VariableOverride followed by its name.
const (
	VariableOverride = "env."
	HostsOverride    = "hosts"
	WorkersOverride  = "instances"
	TotalOverride    = "total"
	PinnedOverride   = "pinned"
	ServersOverride  = "on"
	StickyOverride   = "sticky"
	CallersOverride  = "callers"
)

// WithOverride returns a copy of the app with key marked or unmarked as an override.
func (a App) WithOverride(key string, on bool) App {
	a.Overrides = slices.DeleteFunc(slices.Clone(a.Overrides), func(other string) bool { return other == key })
	if on {
		a.Overrides = append(a.Overrides, key)
	}
	return a
}

// WithSetting returns a copy of the app with one setting, given by its override key, taken from another version.
func (a App) WithSetting(key string, from App) App {
	a = a.Clone()
	switch key {
	case HostsOverride:
		a.Web.Hosts = from.Web.Hosts
	case CallersOverride:
		a.Web.Callers = from.Web.Callers
	case StickyOverride:
		a.Web.Sticky = from.Web.Sticky
	case WorkersOverride:
		a.Workers = from.Workers
	case TotalOverride:
		a.Placement.Total = from.Placement.Total
	case PinnedOverride:
		a.Placement.Pinned = from.Placement.Pinned
	case ServersOverride:
		a.Placement.Nodes, a.Placement.Zone, a.Placement.Tags = from.Placement.Nodes, from.Placement.Zone, from.Placement.Tags
	default:
		name := strings.TrimPrefix(key, VariableOverride)
		a.Env, a.Process.SecretEnv = syncEntry(a.Env, from.Env, name), syncEntry(a.Process.SecretEnv, from.Process.SecretEnv, name)
	}
	return a
}

// WithSettingOf is WithSetting, and the setting is an override if it is one in from.
func (a App) WithSettingOf(key string, from App) App {
	return a.WithSetting(key, from).WithOverride(key, slices.Contains(from.Overrides, key))
}

// WithVariable returns a copy of the app with a plain or secret variable in place of any other of that name.
func (a App) WithVariable(name, value string, isSecret bool) App {
	from := App{Env: map[string]string{name: value}}
	if isSecret {
		from = App{Process: Process{SecretEnv: from.Env}}
	}
	return a.WithSetting(VariableOverride+name, from)
}

func syncEntry(to, from map[string]string, name string) map[string]string {
	value, has := from[name]
	if delete(to, name); has && to == nil {
		return map[string]string{name: value}
	} else if has {
		to[name] = value
	}
	return to
}
