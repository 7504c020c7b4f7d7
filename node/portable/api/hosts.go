package api

import (
	"net/url"
	"strconv"
	"strings"
	"time"

	"meshnode/store/spec"
)

// States of a Host.
const (
	HostReady         = "ready"
	HostPending       = "pending" // its DNS records are being checked, or its certificate is being ordered
	HostNoDNS         = "no_dns"
	HostNoCertificate = "no_certificate"
	HostNoSite        = "no_site" // its app has lost its own hosts
)

// Host is one domain of a site.
type Host struct {
	Name      string    `json:"name"`               // in lower-case ASCII
	App       string    `json:"app"`                // the app of its site
	Added     bool      `json:"added"`              // false if only the app's `hosts` list it
	State     string    `json:"state"`              // `ready`, `pending`, `no_dns`, `no_certificate` or `no_site`
	Lacks     string    `json:"lacks"`              // what is missing, and what to do; empty if it is ready
	Expires   time.Time `json:"expires,omitzero"`   // when its certificate expires
	CNAME     string    `json:"cname,omitempty"`    // while it waits: the name of which it should be an alias, if it can be one
	Addresses []string  `json:"addresses,omitzero"` // while a domain without `cname` waits: the values for its address records
}

// HostsRequest names the domains to add or remove, in lower-case ASCII.
type HostsRequest struct {
	Hosts []string `json:"hosts"`
}

func (r HostsRequest) note(audit *draft) {
	audit.note("hosts", strings.Join(r.Hosts, " "))
	if len(r.Hosts) > 1 { // the list may be clipped
		audit.note("count", strconv.Itoa(len(r.Hosts)))
	}
}

// RemovedHosts is the result of removing domains from a site.
type RemovedHosts struct {
	App     string   `json:"app"`     // the app of the site
	Removed []string `json:"removed"` // the domains that it had, of those that were named
}

// HostsQuery selects the hosts of an app's site, or of all sites. Host, if set, selects only that one.
type HostsQuery struct{ App, Host string }

func (q HostsQuery) values() url.Values { return url.Values{"app": {q.App}, "host": {q.Host}} }

func (HostsQuery) from(r Request) (HostsQuery, error) {
	query := r.http.URL.Query()
	return HostsQuery{App: query.Get("app"), Host: query.Get("host")}, nil
}

// ReasonHostTaken is the Error.Reason for a host that another site has.
const ReasonHostTaken = "host_taken"

// HostTakenError says how to free a host.
func HostTakenError(taken *spec.HostTakenError) *Error {
	remedy := "take it out of that app's hosts first"
	if taken.IsAdded {
		remedy = "to free it: meshnode host remove " + ShellQuote(taken.Owner) + " " + taken.Host
	}
	return Errorf(CodeConflict, remedy, "%s", taken).WithReason(ReasonHostTaken)
}
