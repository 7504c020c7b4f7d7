package appfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// A repeatable flag gives a whole list. For an app that runs, this file keeps the entries that the command line has not named.

// replacesList reports whether a flag was given with an empty value, which is how an operator drops the present entries.
func (f *Flags) replacesList(name string) bool {
	return slices.Contains(f.record.flags, rawFlag{name, ""})
}

// listRemovedHosts returns the hosts of -host NAME-.
func (f *Flags) listRemovedHosts() (hosts []string) {
	for _, t := range f.record.flags {
		name, isRemoval := strings.CutSuffix(t.arg, "-")
		if t.name == "host" && isRemoval {
			normal, _ := eachOf([]string{name}, hostOf) // the flag has reported the error
			hosts = append(hosts, normal...)
		}
	}
	return hosts
}

// parseHostFlag checks NAME- too, but only keepHosts acts on it.
func parseHostFlag(word string) ([]string, error) {
	name, isRemoval := strings.CutSuffix(word, "-")
	hosts, err := eachOf([]string{name}, hostOf)
	if isRemoval {
		return nil, err
	}
	return hosts, err
}

// keepHosts returns the hosts that an app has after -host: its present ones with the given ones.
func (f *Flags) keepHosts(present, given []string) ([]string, error) {
	if f.replacesList("host") {
		return given, nil
	}
	hosts := slices.Clone(present)
	for _, host := range given {
		if !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	for _, host := range f.listRemovedHosts() {
		if !slices.Contains(hosts, host) {
			return nil, fmt.Errorf("-host: the app has no host %s; it has %s", host, strings.Join(hosts, ", "))
		}
		hosts = slices.DeleteFunc(hosts, func(other string) bool { return other == host })
	}
	if len(hosts) == 0 {
		return nil, fmt.Errorf("-host: %s is the app's last host; add another one, or end the site with -host ''", present[0])
	}
	return hosts, nil
}

// listEntries returns what identifies the entries of a site's lists, by flag.
func listEntries(w spec.Web) map[string][]string {
	headerNames := func(lines []string) (names []string) {
		for _, line := range lines {
			name, _, _ := strings.Cut(line, ":")
			names = append(names, strings.ToLower(strings.TrimPrefix(name, "+")))
		}
		return names
	}
	var redirects []string
	for _, r := range w.Redirects {
		redirects = append(redirects, r.From)
	}
	return map[string][]string{"path": w.Paths, "allow": w.Rules.Allow, "deny": w.Rules.Deny, "redirect": redirects,
		"basic-auth": slices.Sorted(maps.Keys(w.Rules.Users)), "header": headerNames(w.Rules.Headers),
		"request-header": headerNames(w.Rules.RequestHeaders)}
}

// checkDropped refuses to drop an entry that no flag has named. It does not add as -host does: a new password or network may be meant to
// replace one that must no longer work.
func (f *Flags) checkDropped(old, app spec.App) error {
	before, after := listEntries(old.Web), listEntries(app.Web)
	for _, name := range slices.Sorted(maps.Keys(before)) {
		dropped := slices.DeleteFunc(slices.Clone(before[name]), func(entry string) bool { return slices.Contains(after[name], entry) })
		if len(dropped) > 0 &&
			old.Release > 0 &&
			f.IsSet(name) &&
			!f.replacesList(name) {
			return fmt.Errorf("-%s: %s would lose %s; give that too, or begin with -%[1]s '' to replace the list", name, old.Name,
				strings.Join(dropped, ", "))
		}
	}
	return nil
}

// withHosts returns the flags with -host naming all hosts that an app has afterwards. old is the cluster's version.
func (f *Flags) withHosts(old spec.App) (_ *Flags, notes []string, err error) {
	if f == nil ||
		!f.IsSet("host") ||
		old.Release == 0 ||
		len(old.Web.Hosts) == 0 { // a stage's first copy has no release
		return f, nil, nil
	}
	hosts, err := f.keepHosts(old.Web.Hosts, f.app.Web.Hosts)
	if err != nil || len(hosts) == 0 {
		return f, nil, err
	}
	if first := old.Web.Hosts[0]; len(hosts) > len(old.Web.Hosts) && hosts[0] == first && !slices.Contains(f.app.Web.Hosts, first) {
		notes = []string{fmt.Sprintf("%s also keeps its host %s; to remove that: -host %[2]s-", old.Name, first)}
	}
	complete := *f
	complete.record.flags = slices.DeleteFunc(slices.Clone(f.record.flags), func(t rawFlag) bool { return t.name == "host" })
	for _, host := range hosts {
		complete.record.flags = append(complete.record.flags, rawFlag{"host", host})
	}
	return &complete, notes, nil
}

// IsOnly reports whether this flag was given, and no other.
func (f *Flags) IsOnly(name string) bool {
	return f.IsSet(name) && !slices.ContainsFunc(f.record.flags, func(t rawFlag) bool { return t.name != name })
}
