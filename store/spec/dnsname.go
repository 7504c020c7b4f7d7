package spec

import (
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/net/publicsuffix"
)

// SettingDNS is the name for which the permanent servers are the name servers; empty, the default, for none.
const SettingDNS = "dns"

var dnsLabels = regexp.MustCompile(`^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$`)

func normalizeDNSName(value string) (string, error) {
	const maxLength = 200 // leaves room for the names of the name servers below it
	name := strings.ToLower(strings.TrimSuffix(strings.TrimSpace(value), "."))
	switch {
	case name == "" || name == "off":
		return "", nil
	case len(name) > maxLength || !dnsLabels.MatchString(name):
		return "", fmt.Errorf("%s: %q is not a name like mesh.example.com", SettingDNS, clip(value))
	case !isBelowRegisteredDomain(name):
		return "",
			fmt.Errorf("%s: %s would lose its other records, such as for mail; use a name below it, like mesh.%[2]s", SettingDNS, name)
	}
	return name, nil
}

// isBelowRegisteredDomain is false for example.co.uk as for example.com, by the Public Suffix List.
func isBelowRegisteredDomain(name string) bool {
	domain, err := publicsuffix.EffectiveTLDPlusOne(name)
	return err == nil && domain != name
}
