package servers

import (
	"encoding/hex"
	"slices"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
)

// resetFormerMembers makes new servers of the named ones that the cluster has removed, or that have one of its earlier keys.
func (c *Cluster) resetFormerMembers() error {
	members := c.filterServers(func(s *server) bool { return s.isMember() && s.Status.Quorum && c.isInContext(s) })
	return forEach(c.filterServers(func(s *server) bool { return s.inArgs && isFormerMember(s, members) }), func(s *server) error {
		s.report("it was in this cluster before, and joins as a new server; its apps' files stay")
		err := runOnAgent(s, setup.ForgetCluster, api.None{})
		if err == nil {
			s.Facts, err = callAgent(s, setup.Inspect, api.None{})
		}
		return err
	})
}

func (c *Cluster) isInContext(s *server) bool {
	saved := c.savedContext
	return saved.Cluster == s.Status.Cluster || (saved.Cluster == "" && slices.Contains(saved.Addresses, s.addr))
}

func isFormerMember(s *server, members []*server) bool {
	key, err := peerport.ParseKey(s.Key)
	if err != nil {
		return false
	}
	fingerprint, _ := key.Fingerprint() // an empty one matches nothing
	return slices.ContainsFunc(members, func(m *server) bool {
		// A cluster that was restored with an earlier key has it too. An emptied founder has founded an empty one, and any other
		// emptied server of the context fails to start.
		hasNoCluster := s.IsRemoved ||
			!s.HasState ||
			(s.Status.Cluster == m.Status.Cluster && !s.Status.Quorum) ||
			(s.Status.Node != "" && len(s.Status.Apps) == 0 && len(s.Status.Members) <= 1) ||
			(s.savedNode != "" && !s.isMember())
		return (s.IsRemoved && s.Key == m.Key) ||
			(hasNoCluster && slices.Contains(m.FormerKeys, hex.EncodeToString(fingerprint)))
	})
}
