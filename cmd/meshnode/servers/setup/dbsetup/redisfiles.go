package dbsetup

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// The command line overrides whatever Redis has written into its settings.
const startDropInText = `# Written by meshnode db replicate.
[Service]
ExecStart=
# Its data may be old or gone. So it starts closed, as a replica that may not be promoted, and the node lets it in.
ExecStart=%s %s --bind 127.0.0.1 --tls-port 0 --tls-replication no --replicaof 127.0.0.1 1 --replica-priority 0
# A replica that has just copied its primary refuses to end until that data is on its disk, and then forgets the signal.
ExecStop=-/bin/sh -c 'while kill "$$MAINPID" 2>/dev/null; do sleep 0.1; done'
`

// Redis has one list of addresses for both its ports, so only this filter keeps strangers from the plain one.
const peersDropInText = `# Written by meshnode db replicate.
[Unit]
Wants=network-online.target
After=network-online.target

[Service]
# Neither a build nor busy workers may cause a failover.
CPUWeight=1000
IPAddressDeny=any
`

const aloneSettings = `# Written by meshnode db replicate -undo.
bind 127.0.0.1
tls-port 0
tls-replication no
min-replicas-to-write 0
`

// A script may block Redis for 5 s before it counts as busy. A Sentinel whose election has failed waits twice the failover-timeout.
const sentinelSettings = `# Written by meshnode db replicate. Sentinel keeps its state here.
dir %[1]s
bind %[2]s
port 0
tls-port %[3]d
tls-cert-file %[4]s
tls-key-file %[4]s
tls-ca-cert-file %[5]s
tls-auth-clients yes
tls-replication yes
protected-mode no
sentinel announce-ip %[6]s
sentinel myid %[7]s
sentinel monitor %[8]s %[9]s %[10]d %[11]d
sentinel auth-pass %[8]s %[12]s
sentinel down-after-milliseconds %[8]s 5500
sentinel failover-timeout %[8]s 3000
`

func (r Replica) instance() Instance { return Instance{DatabaseResult: r.Database} }

func (r Replica) sentinelUnit() string { return "meshnode-sentinel-" + r.Database.Name }

func (r Replica) listUnits() []string { return []string{r.Database.Unit(), r.sentinelUnit()} }

func (r Replica) sentinelFile() string {
	return filepath.Join(r.Database.MemberFolder(), "sentinel.conf")
}

// namesFile has the names of the set and the member.
func (r Replica) namesFile() string { return filepath.Join(r.Database.MemberFolder(), "names") }

func (r Replica) startDropIn() string {
	return formatUnitPath(r.Database.Unit()) + ".d/start-closed.conf"
}

func formatPeersDropInPath(unit string) string { return formatUnitPath(unit) + ".d/peers.conf" }

func formatStartDropIn(r Replica) string {
	return fmt.Sprintf(startDropInText, spec.RedisProgram, r.Database.SettingsFile())
}

func formatAllowedPeers(set api.ReplicaSet) string {
	line := "IPAddressAllow=localhost"
	for _, m := range set.Members {
		line += " " + m.IP.String()
	}
	return line + "\n"
}

func formatSentinelUnit(r Replica) string {
	command := spec.RedisProgram + " " + r.sentinelFile() + " --sentinel"
	return fmt.Sprintf(instanceUnit, r.sentinelUnit(), r.Database.Folder(), spec.Redis, command)
}

// formatSentinelSettings names all members, so that no Sentinel ever counts a majority among fewer.
func formatSentinelSettings(r Replica, listen netip.Addr) string {
	d, name := r.Database, r.Set.Name
	var text strings.Builder
	fmt.Fprintf(&text, sentinelSettings, d.MemberFolder(), listen, d.SentinelPort(), d.IdentityFile(r.self()), d.RootFile(), r.self().IP,
		formatSentinelID(r.self()), name, r.Set.Find(r.Set.Primary).IP, d.ReplicaPort(), replicas.Size/2+1, d.Password)
	for _, m := range r.Set.Members {
		if m.Node != r.Set.Primary {
			fmt.Fprintln(&text, "sentinel known-replica", name, m.IP, d.ReplicaPort())
		}
		if m.Node != r.Node {
			fmt.Fprintln(&text, "sentinel known-sentinel", name, m.IP, d.SentinelPort(), formatSentinelID(m))
		}
	}
	return text.String()
}

func formatSentinelID(m api.ReplicaMember) string {
	sum := sha256.Sum256([]byte(m.Name))
	return fmt.Sprintf("%x", sum[:20])
}

func formatSharedSettings(set api.ReplicaSet) string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(set.Parameters)) {
		fmt.Fprintf(&text, "%s %q\n", name, set.Parameters[name])
	}
	return text.String()
}
