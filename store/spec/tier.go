package spec

import (
	"net"
	"slices"
)

// Tier is an app's position in the dependency order. Apps depend on higher tiers, so a server stops higher tiers later.
type Tier int

const (
	TierFront    Tier = iota // TierFront has sites, apps with a public port, and apps without a port.
	TierInternal             // TierInternal has apps that listen only on loopback addresses.
	TierData                 // TierData has databases: external (Connect), checked for a primary (Serves), or on a well-known port.
)

// Tier classifies an app by its configured addresses and the ones it opened itself (Learned). Streams selects the TCP addresses.
func (a App) Tier() Tier {
	all := slices.Concat(a.Listen, a.Learned)
	switch {
	case a.Web.IsSite() || len(all) == 0:
		return TierFront
	case a.Service.Connect != "" || a.Service.IsBuiltIn() || slices.ContainsFunc(Streams(a.Listen), hasServicePort):
		return TierData
	case slices.ContainsFunc(all, isPublic):
		return TierFront
	case a.Service.Serves != "":
		return TierData
	}
	return TierInternal
}

// IsService reports whether other apps reach the app at a configured address, on whichever server it runs.
func (a App) IsService() bool { return len(a.Listen) > 0 && a.Tier() != TierFront }

func hasServicePort(addr string) bool {
	_, port, _ := net.SplitHostPort(addr)
	return serviceName(port) != ""
}

func isPublic(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return !isLoopback(host)
}
