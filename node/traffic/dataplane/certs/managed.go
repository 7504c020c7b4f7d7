package certs

import (
	"strings"

	"github.com/caddyserver/certmagic"

	"meshnode/store/spec"
)

// managedHosts maps each host with automatic TLS to the sum of its apps' release numbers, which changes with each new release. Wildcards
// need the DNS hook, the operator's program for DNS-01 challenges.
func managedHosts(c *spec.Cluster) map[string]uint64 {
	found := make(map[string]uint64)
	hasHook := c.Setting(spec.SettingDNSHook) != ""
	for app := range c.Apps.Pointers() {
		if !hasAutomaticTLS(app.Web) {
			continue
		}
		for _, host := range app.Web.Hosts {
			if (hasHook || !strings.HasPrefix(host, "*.")) && CanCertify(c, host) {
				found[host] += app.Release
			}
		}
	}
	return found
}

func hasAutomaticTLS(w spec.Web) bool { return w.IsHTTP() && (w.TLS == "" || w.TLS == spec.TLSAuto) }

// CanCertify reports whether the cluster's CA can issue for host.
func CanCertify(c *spec.Cluster, host string) bool {
	return c.Setting(spec.SettingCA) != certmagic.LetsEncryptProductionCA || isPublicName(host)
}

// isPublicName reports whether a public CA can issue for host. Orders for private or reserved (RFC 2606) names would count as failures.
func isPublicName(host string) bool {
	for _, reserved := range []string{"example.com", "example.net", "example.org", "example", "test", "invalid"} {
		if host == reserved || strings.HasSuffix(host, "."+reserved) {
			return false
		}
	}
	return strings.Contains(host, ".") && certmagic.SubjectQualifiesForPublicCert(host)
}
