package join

import (
	"context"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
)

// handleHello responds to a peer's introduction, and rejects duplicate names and IDs. Unseen tells the peer that it is not yet a live
// member here. If two clusters with the same key meet, a newly founded, empty one yields: its node shuts down to join the other.
func (j *Joiner) handleHello(ctx context.Context, _ api.Request, from api.Hello) (api.Hello, error) {
	self := j.hello()
	self.Unseen = !j.isLiveMember(from)
	if err := j.verifyCaller(ctx, from); err != nil {
		return self, err
	}
	if err := checkVersions(self, from); err != nil {
		j.log.Warn("refused a server of another version", "peer", from.Node, "addr", from.Addr, "version", from.Version, "reason", err)
		return self, err
	}
	if from.ID == self.ID {
		return self, checkNotCloned(from, self)
	}
	isRemoved, err := j.isRemoved(ctx, from)
	if err != nil {
		return self, err
	}
	if isRemoved {
		return self, api.Errorf(api.CodeGivenUp, "stop it, empty its data folder and start it again",
			"this server (%s) was removed from the cluster", from.ID)
	}
	if from.Node == self.Node {
		return self, nameTakenError(from.Node, self.Addr)
	}
	for _, m := range j.Cluster.Members() {
		// The same address with a new ID is a server whose disk was wiped. It may rejoin under its name.
		if m.Name == from.Node &&
			m.ID != from.ID &&
			m.Addr != from.Addr &&
			m.Status.Up() {
			if m.IsTemporary() && mesh.IsTemporary(from.ID) { // a replacement may boot before the failure is detected
				return self, api.Errorf(api.CodeUnavailable, "", "a server named %s is still a member, at %s", from.Node, m.Addr)
			}
			return self, nameTakenError(from.Node, m.Addr)
		}
		// The server has either moved or been cloned. Check whether the same ID still responds at the old address.
		if m.ID == from.ID && m.Addr != from.Addr && m.Status.Up() {
			if err := j.checkOldAddress(ctx, from, m.Addr); err != nil {
				return self, err
			}
		}
	}
	if yields(self, from) {
		j.opts.Shutdown(&YieldError{Cluster: from.Cluster, Addr: from.Addr})
		return self, nil
	}
	conn := endpoints{local: parseIP(api.LocalAddrOf(ctx)), remote: parseIP(api.CallerOf(ctx).From)}
	if (from.Cluster == "" || from.Cluster == self.Cluster) &&
		self.Cluster != "" &&
		!j.recordHello(from, conn, false) {
		return self, api.Errorf(api.CodeUnavailable, "", "the address of %s is missing, or about to change", self.Node)
	}
	return self, nil
}

func (j *Joiner) isLiveMember(from api.Hello) bool {
	m, ok := j.Cluster.Members()[from.Node]
	return ok &&
		m.ID == from.ID &&
		m.Addr == from.Addr &&
		m.Status.Up()
}

func checkVersions(a, b api.Hello) error {
	for _, h := range []api.Hello{a, b} {
		if h.Level < feature.Oldest {
			return api.TooOldError(h.Node)
		}
	}
	if a.Protocol == b.Protocol {
		return nil
	}
	return api.Errorf(api.CodeInvalid, "use the same version of meshnode on all servers",
		"%s (%s) speaks version %d of the peer protocol, %s (%s) speaks version %d",
		a.Node, api.ShortVersion(a.Version), a.Protocol, b.Node, api.ShortVersion(b.Version), b.Protocol)
}

// oldAddressTimeout must expire before the sender's own hello request times out after helloLimit.
const oldAddressTimeout = helloLimit / 2

func (j *Joiner) checkOldAddress(ctx context.Context, from api.Hello, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, oldAddressTimeout)
	defer cancel()
	other, _, err := j.greetPeer(ctx, addr)
	if err != nil {
		return nil
	}
	return checkNotCloned(from, other)
}

func checkNotCloned(from, other api.Hello) error {
	if from.ID != other.ID || from.Addr == other.Addr {
		return nil
	}
	return api.Errorf(api.CodeExpelled, "empty its data folder, all but cluster.key, and start it again as a new server",
		"this server's data folder is a copy: %s is up at %s with the same identity", other.ID, other.Addr)
}

func nameTakenError(node, addr string) error {
	return api.Errorf(api.CodeConflict, "start this one with another name: -node <name>", "a server named %s is a member already, at %s",
		node, addr)
}

// verifyCaller rejects a hello whose name or ID differs from the sender's certificate. Via is empty for an unidentified caller.
func (j *Joiner) verifyCaller(ctx context.Context, from api.Hello) error {
	peer := api.CallerOf(ctx)
	if peer.Via == "" || (peer.Certificate == from.Node && peer.Serial == from.ID) {
		return nil
	}
	j.incrCounter(metricFalseNames)
	j.log.Warn("a peer claims another server's identity", "peer", peer.Certificate, "what", from.Node)
	return api.Errorf(api.CodeInvalid, "", "the stream is from %s (%s), not from %s (%s)", peer.Certificate, peer.Serial,
		from.Node, from.ID)
}
