package spec

import (
	"fmt"
	"regexp"
	"strings"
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
	case strings.Count(name, ".") < 2:
		return "",
			fmt.Errorf("%s: %s would lose its other records, such as for mail; use a name below it, like mesh.%[2]s", SettingDNS, name)
	}
	return name, nil
}
