package certs

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const reasonChecking = "its DNS records are checked, and then its certificate is ordered"

// DescribeHosts says what each of some hosts of a site lacks.
func (t *Terminator) DescribeHosts(c *spec.Cluster, site spec.Site, hosts []string) []api.Host {
	if len(hosts) == 0 {
		return nil
	}
	advice, table := t.newDNSAdvice(c, site), t.table.Load()
	out := make([]api.Host, len(hosts))
	for i, name := range hosts {
		_, isAdded := c.AddedHosts[name]
		host := api.Host{Name: name, App: site.App.Name, Added: isAdded}
		if p := table.findCert(name, nil); p != nil && endsTLS(site.App.Web) {
			host.Expires = p.cert.Leaf.NotAfter.UTC()
		}
		host.State, host.Lacks = t.findLack(c, site, host)
		if isAdded && (host.State == api.HostNoDNS || host.Lacks == reasonChecking) {
			advice.addTo(&host)
		}
		out[i] = host
	}
	return out
}

// endsTLS reports whether the servers need certificates for an app.
func endsTLS(w spec.Web) bool { return w.TLS == spec.TLSManual || hasAutomaticTLS(w) }

func (t *Terminator) findLack(c *spec.Cluster, site spec.Site, host api.Host) (state, lacks string) {
	web, isValid := site.App.Web, time.Now().Before(host.Expires)
	switch {
	case site.Host == "":
		return api.HostNoSite, site.App.Name + " has no hosts of its own any more; give it one"
	case !endsTLS(web):
		return api.HostReady, ""
	case isValid && !t.isRenewalDue(host.Name):
		return api.HostReady, ""
	}
	state, lacks = t.findOrderLack(c, web, host)
	if isValid && state != api.HostNoDNS {
		return api.HostReady, ""
	}
	return state, lacks
}

// isRenewalDue reports whether the certificate of a host is in the last third of its lifetime.
func (t *Terminator) isRenewalDue(host string) bool {
	p := t.table.Load().findCert(host, nil)
	return p == nil || time.Now().After(lastFractionStart(p.cert.Leaf, 3))
}

// findOrderLack says why a host has no new certificate.
func (t *Terminator) findOrderLack(c *spec.Cluster, web spec.Web, host api.Host) (state, lacks string) {
	name, hasHook := host.Name, c.Setting(spec.SettingDNSHook) != ""
	switch {
	case web.TLS == spec.TLSManual:
		return api.HostNoCertificate, reasonNotImported
	case !CanCertify(c, name):
		return api.HostNoCertificate, reasonNoCA
	case strings.HasPrefix(name, "*.") && !hasHook:
		return api.HostNoCertificate, reasonNeedsHook
	}
	isListed := slices.Contains(web.Hosts, name)
	if !isListed && hasHook && slices.Contains(web.Hosts, spec.Wildcard(name)) {
		name, isListed = spec.Wildcard(name), true
	}
	if reason := t.loadText(c, waitingPrefix+name); reason != "" && !isListed {
		return api.HostNoDNS, reason
	}
	if reason := t.loadFailure(c, name); reason != "" {
		return api.HostNoCertificate, "the CA gave no certificate: " + reason
	}
	if isListed {
		return api.HostPending, "its certificate is being ordered"
	}
	return api.HostPending, cmp.Or(t.loadText(c, pauseSecret), reasonChecking)
}

// isOnlyForAddedHost reports whether a certificate is for a host that is or was added, and that no app lists. Its owner may point it
// elsewhere at any time, so its expiry is no news for the operator. listed is the result of managedHosts.
func isOnlyForAddedHost(c *spec.Cluster, listed map[string]uint64, sc storedCert) bool {
	if sc.keyPair == nil || sc.isImported() || listed[sc.names[0]] > 0 {
		return false
	}
	_, isAdded := c.AddedHosts[sc.names[0]]
	return isAdded || sc.isCompact()
}

// isRenewalFailing reports whether an added host leads here, and the CA still does not renew it.
func (t *Terminator) isRenewalFailing(c *spec.Cluster, host string) bool {
	_, isAdded := c.AddedHosts[host]
	_, isWaiting := c.Secrets[waitingPrefix+host]
	_, isPaused := c.Secrets[pauseSecret]
	return isAdded &&
		!isWaiting &&
		(isPaused || t.loadFailure(c, host) != "")
}

// CountWaiting returns the number of added hosts whose DNS records do not lead here.
func (t *Terminator) CountWaiting() (count int) {
	for name := range t.vault.cluster.State().Secrets {
		if strings.HasPrefix(name, waitingPrefix) {
			count++
		}
	}
	return count
}
