package address

import (
	"maps"
	"slices"
	"strings"

	"meshnode/node/portable/api/findings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Summarize combines the servers' reports, keyed by server name, into a status and warnings for each floating address.
func Summarize(want []spec.FloatingAddress, servers map[string]api.LocalStatus) ([]api.AddressStatus, []api.Warning) {
	var states []api.AddressStatus
	var warnings []api.Warning
	for _, a := range want {
		s := addrSummary{status: api.AddressStatus{Address: a.IP.String(), State: api.AddressVacant}, problems: map[fixableError][]string{}}
		for _, node := range slices.Sorted(maps.Keys(servers)) {
			if !servers[node].Member.Temporary {
				s.add(node, servers[node].Addresses)
			}
		}
		states, warnings = append(states, s.status), append(warnings, s.buildWarnings()...)
	}
	return states, warnings
}

type addrSummary struct {
	status   api.AddressStatus
	owners   []string
	problems map[fixableError][]string // names of the affected servers
	owner    api.LocalAddress          // the owner's report; its Holder is the MAC of another machine that has the address
}

func (s *addrSummary) add(node string, reports []api.LocalAddress) {
	r := api.LocalAddress{Problem: "the setting is not known there", Remedy: "if this lasts, upgrade meshnode there"}
	if i := slices.IndexFunc(reports, func(r api.LocalAddress) bool { return r.Address == s.status.Address }); i >= 0 {
		r = reports[i]
	}
	if r.Problem != "" {
		e := fixableError{r.Problem, r.Remedy}
		s.problems[e] = append(s.problems[e], node)
	}
	switch {
	case r.Owner:
		s.owners, s.owner = append(s.owners, node), r
		s.status = api.AddressStatus{Address: r.Address, State: api.AddressOwned, Node: node, Interface: r.Interface, MAC: r.MAC}
	case r.Holder == "" || s.status.State == api.AddressOwned:
	case r.Foreign:
		s.status.State, s.status.MAC = api.AddressForeign, r.Holder
	default: // the owner sends heartbeats, but has not answered the request for its status
		s.status.State, s.status.MAC = api.AddressOwned, r.Holder
	}
}

func (s *addrSummary) buildWarnings() []api.Warning {
	var out []api.Warning
	warn := func(kind findings.Kind, args ...any) {
		out = append(out, kind.New(findings.Subject(s.status.Address), args...))
	}
	for e, nodes := range s.problems {
		warn(findings.AddressCannotMove, strings.Join(nodes, ", "), e.problem, e.remedy)
	}
	if s.owner.Unrouted {
		warn(findings.AddressUnrouted, s.status.Node, s.owner.Interface)
	}
	if len(s.owner.Unserved) > 0 {
		warn(findings.AddressUnserved, s.status.Node, strings.Join(s.owner.Unserved, ", "))
	}
	switch {
	case len(s.owners) > 1:
		warn(findings.AddressDuplicate, strings.Join(s.owners, ", "))
	case s.owner.Holder != "":
		warn(findings.AddressShared, s.owners[0], s.owner.Holder)
	case len(s.problems[errConfiguredByOther()]) > 0: // already covered by a warning that names the server
	case s.status.State == api.AddressForeign:
		warn(findings.AddressForeign, s.status.MAC)
	}
	slices.SortFunc(out, func(a, b api.Warning) int { return strings.Compare(a.What, b.What) })
	return out
}
