package join

import (
	"context"
	"fmt"
	"os"

	"meshnode/mesh"
	"meshnode/node/api"
)

// greeted answers a server that greets. It is where two clusters under one key meet, and where a name that is taken is refused.
func (j *Joiner) greeted(ctx context.Context, _ api.Request, from api.Hello) (api.Hello, error) {
	mine := j.hello()
	mine.Unseen = !j.sees(from)
	if err := j.sameCaller(ctx, from); err != nil {
		return mine, err
	}
	if err := otherProtocol(mine, from); err != nil {
		j.log.Warn("refused a server of another version", "peer", from.Node, "addr", from.Addr, "version", from.Version, "reason", err)
		return mine, err
	}
	if from.ID == mine.ID {
		return mine, copied(from, mine)
	}
	if j.Cluster.GaveUp(from.ID) {
		return mine, api.Errorf(api.CodeGivenUp, "stop it, empty its data folder and start it again", "this server (%s) was given up by `meshnode recover`", from.ID)
	}
	if from.Node == mine.Node {
		return mine, taken(from.Node, mine.Addr)
	}
	for _, m := range j.Cluster.Members() {
		// The same place with another identity is a server whose disk was wiped: it takes its place again.
		if m.Name == from.Node && m.ID != from.ID && m.Addr != from.Addr && m.Status.Up() {
			if m.IsTemporary() && mesh.IsTemporary(from.ID) { // its successor may boot before its death is noticed
				return mine, api.Errorf(api.CodeUnavailable, "", "a server named %s is still a member, at %s", from.Node, m.Addr)
			}
			return mine, taken(from.Node, m.Addr)
		}
		// It may have moved. Whoever still answers at the old address says whether he is the same.
		if m.ID == from.ID && m.Addr != from.Addr && m.Status.Up() {
			if err := j.stillThere(ctx, from, m.Addr); err != nil {
				return mine, err
			}
		}
	}
	if mesh.IsTemporary(from.ID) && mine.Unseen {
		if err := j.checkMembersKnowTemporary(); err != nil {
			return mine, err
		}
	}
	if !from.KnowsTemporary && from.Cluster == "" && j.Cluster.HasTemporary() {
		return mine, olderServerError(from.Node)
	}
	if yields(mine, from) {
		j.o.End(&YieldError{Cluster: from.Cluster, Addr: from.Addr})
		return mine, nil
	}
	via := ends{local: parseIP(api.LocalAddrOf(ctx)), remote: parseIP(api.CallerOf(ctx).From)}
	if (from.Cluster == "" || from.Cluster == mine.Cluster) && mine.Cluster != "" && !j.noteGreeting(from, via, false) {
		return mine, api.Errorf(api.CodeUnavailable, "", "the address of %s is missing, or about to change", mine.Node)
	}
	return mine, nil
}

// sees reports whether the server that greets is a living member at the address that it says.
func (j *Joiner) sees(from api.Hello) bool {
	m, ok := j.Cluster.Members()[from.Node]
	return ok && m.ID == from.ID && m.Addr == from.Addr && m.Status.Up()
}

// otherProtocol is an error if two servers do not speak the same version of the peers' protocol.
func otherProtocol(a, b api.Hello) error {
	if a.Protocol == b.Protocol {
		return nil
	}
	return api.Errorf(api.CodeInvalid, "use the same version of meshnode on all servers",
		"%s (%s) speaks version %d of the peer protocol, %s (%s) speaks version %d",
		a.Node, a.Version, a.Protocol, b.Node, b.Version, b.Protocol)
}

// oldPlaceLimit is how long a server's former address is asked; the one that greets waits for helloLimit.
const oldPlaceLimit = helloLimit / 2

// stillThere is an error if another server answers at the former address of the one that greets, with the same identity.
func (j *Joiner) stillThere(ctx context.Context, from api.Hello, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, oldPlaceLimit)
	defer cancel()
	other, _, err := j.greetPeer(ctx, addr)
	if err != nil {
		return nil
	}
	return copied(from, other)
}

// copied is an error if the one that greets and another one, which is up, are two servers with one identity.
func copied(from, other api.Hello) error {
	if from.ID != other.ID || from.Addr == other.Addr {
		return nil
	}
	return api.Errorf(api.CodeExpelled, "empty its data folder, all but cluster.key, and start it again as a new server",
		"this server's data folder is a copy: %s is up at %s with the same identity", other.ID, other.Addr)
}

func taken(node, addr string) error {
	return api.Errorf(api.CodeConflict, "start this one with another name: -node <name>", "a server named %s is a member already, at %s", node, addr)
}

// givenUpFile says, in the folder of the configuration, that this server was given up: it does not start with that any more.
const givenUpFile = "raft/given-up"

// givenUp is why a server ends that the others have given up.
func (f *Folder) givenUp() error {
	return fmt.Errorf("this server was given up with meshnode recover and is no part of the cluster any more; to have it join as a new one: rm -r %s %s, then start it again",
		f.Path("raft"), f.Path(IdentityFile))
}

// beGivenUp has this server end, and not start again: going on would be a second configuration beside the others'.
func (j *Joiner) beGivenUp() {
	if err := os.WriteFile(j.dir.Path(givenUpFile), nil, 0o600); err != nil {
		j.log.Warn("it is not noted that this server was given up", "err", err)
	}
	j.o.End(j.dir.givenUp())
}

// sameCaller refuses a node that says it is another than its certificate says.
func (j *Joiner) sameCaller(ctx context.Context, from api.Hello) error {
	who := api.CallerOf(ctx)
	if who.Via == "" || who.Certificate == from.Node && who.Serial == from.ID {
		return nil
	}
	j.count(metricFalseNames)
	j.log.Warn("a peer claims to be another", "peer", who.Certificate, "what", from.Node)
	return api.Errorf(api.CodeInvalid, "", "the stream is of %s (%s), and not of %s (%s)", who.Certificate, who.Serial, from.Node, from.ID)
}
