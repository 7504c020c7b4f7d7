package dbsetup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/cmd/meshnode/local"
	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/node/databases/replicas"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Replica is the request of the calls that change a member of a replica set. Each can be repeated.
type Replica struct {
	Set      api.ReplicaSet
	Node     string
	Version  string             // of PostgreSQL
	Database api.DatabaseResult // a Redis, or the zero value for PostgreSQL
}

func (r Replica) isRedis() bool { return r.Database.Engine == spec.Redis }

func (r Replica) self() api.ReplicaMember { return r.Set.Find(r.Node) }

func (r Replica) listOthers() []api.ReplicaMember {
	return slices.DeleteFunc(slices.Clone(r.Set.Members), func(m api.ReplicaMember) bool { return m.Node == r.Node })
}

// isFounding reports whether the set is not recorded yet.
func (r Replica) isFounding() bool { return r.Set.Revision == 0 }

// ListPorts returns the TCP ports on which the members must reach each other. They are a range.
func (r Replica) ListPorts() []uint16 {
	if r.isRedis() {
		return []uint16{r.Database.ReplicaPort(), r.Database.SentinelPort()}
	}
	return []uint16{spec.PostgresPort, spec.PatroniPort, spec.EtcdPort, spec.EtcdPeerPort}
}

func (m Manager) holdPostgresPorts(ctx context.Context, r Replica) error {
	for _, port := range r.ListPorts() {
		err := m.holdPort(ctx, r, port)
		if err != nil {
			return err
		}
	}
	return nil
}

// holdPort lets the others probe a new member. It leaves 127.0.0.1 to a running PostgreSQL.
func (m Manager) holdPort(ctx context.Context, r Replica, port uint16) error {
	listen, _ := replicas.FindLocalAddresses(r.self())
	addresses := []netip.Addr{listen}
	if listen.IsUnspecified() {
		addresses = local.ListAddresses()
	}
	for _, ip := range addresses {
		l, err := system.ListenTCP(ctx, netip.AddrPortFrom(ip, port).String())
		if err != nil {
			return errors.New(m.System.DescribePortOwner(ctx, fmt.Sprint(port)))
		}
		m.Ports.Add(l)
	}
	return nil
}

var errOtherSet = errors.New("another db replicate has changed this server; repeat the command")

func (m Manager) configurePostgres(ctx context.Context, r Replica) error {
	m.Ports.Close()
	_, member := readMemberNames()
	if member != "" && member != r.self().Name {
		return errOtherSet
	}
	listen, dial := replicas.FindLocalAddresses(r.self())
	err := m.System.RunAll(ctx, []string{"install", "-d", "-m", "755", spec.DatabasesFolder},
		[]string{"install", "-d", "-m", "750", "-g", "postgres", replicaFolder}, formatMakeFolder(etcdFolder))
	if err == nil && member == "" {
		err = m.writeCertificates(ctx, r, dial)
	}
	if err != nil {
		return err
	}
	err = cmp.Or(writeSetting(etcdFile, formatEtcdSettings(r, listen)), writeSetting(etcdUnitFile, etcdUnitText),
		writeSetting(patroniFile, formatPatroniSettings(r, listen, cmp.Or(m.System.ReadProperty(ctx, "User"), "root"))))
	if err != nil || (!r.isFounding() && !hasEtcdData()) {
		return err
	}
	return m.System.RunAll(ctx, []string{"systemctl", "enable", "--now", etcdUnit})
}

func formatMakeFolder(path string) []string {
	return []string{"install", "-d", "-m", "700", "-o", "postgres", "-g", "postgres", path}
}

func hasEtcdData() bool { return stat.MayExist(etcdFolder + "/member/wal") }

func (m Manager) writeCertificates(ctx context.Context, r Replica, dial netip.Addr) error {
	identity, root, err := replicas.IssueCertificate(r.Set.Authority, r.self().IP, dial)
	if err == nil {
		err = cmp.Or(writeSetting(rootFile, root), writeSetting(identityFile, identity), os.Chmod(identityFile, 0o640))
	}
	if err != nil {
		return err
	}
	return m.System.RunAll(ctx, []string{"chgrp", "postgres", identityFile})
}

func retryFor(limit time.Duration, try func() error) error {
	for end := time.Now().Add(limit); ; time.Sleep(500 * time.Millisecond) {
		err := try()
		if err == nil || time.Now().After(end) {
			return err
		}
	}
}

// JoinEtcd gives a new or broken member a new seat. A seat whose data is lost must not vote again.
func (m Manager) JoinEtcd(ctx context.Context, r Replica) error {
	const timeout = 30 * time.Second
	client, err := replicas.NewClient(r.Set, r.Node)
	check := func() error { return client.CheckEtcd(ctx, r.self()) }
	if err == nil &&
		!r.isFounding() &&
		(!hasEtcdData() || retryFor(timeout, check) != nil) {
		err = retryFor(timeout, func() error { return client.AdmitToEtcd(ctx, r.listOthers()) })
		if err == nil {
			err = m.System.RunAll(ctx, []string{"systemctl", "enable", etcdUnit}, []string{"systemctl", "stop", etcdUnit},
				[]string{"rm", "-rf", etcdFolder + "/member"}, []string{"systemctl", "start", etcdUnit})
		}
	}
	if err == nil {
		err = retryFor(timeout, check)
	}
	if err != nil {
		return fmt.Errorf("etcd has not started (%w); see there: journalctl -u %s", err, etcdUnit)
	}
	return nil
}

func newPostgresInstance() (in Instance) {
	in.Engine = spec.Postgres
	return in
}

func (m Manager) startPatroni(ctx context.Context, r Replica) (err error) {
	_, member := readMemberNames()
	switch unitFile := newPostgresInstance().unitFile(); {
	case member != r.self().Name:
		return errOtherSet
	case !stat.MayExist(unitFile):
		err = writeSetting(unitFile, formatPostgresUnit(r.Version))
	case !stat.MayExist(patroniDropIn): // with the drop-in's signal, PostgreSQL would wait for its clients
		m.System.Report("restarting PostgreSQL under Patroni")
		announceRestart(postgresUnit)
		err = m.System.RunAll(ctx, []string{"systemctl", "stop", postgresUnit})
	}
	if err == nil {
		err = cmp.Or(os.MkdirAll(filepath.Dir(patroniDropIn), 0o755), writeSetting(patroniDropIn, formatPatroniDropIn(r.self())))
	}
	return cmp.Or(err, m.System.RunAll(ctx, formatMakeFolder(postgresFolder), []string{"systemctl", "enable", postgresUnit},
		[]string{"systemctl", "reload-or-restart", postgresUnit}))
}

// AwaitReplica returns once the member is the primary or a synchronous standby. One that makes no progress is copied again, once.
func (m Manager) AwaitReplica(ctx context.Context, r Replica) (none api.None, _ error) {
	client, err := replicas.NewClient(r.Set, r.Node)
	if err != nil {
		return none, err
	}
	const patience = time.Minute
	var position uint64
	progressed, reported, mayCopy := time.Now(), time.Now(), true
	for ; ; time.Sleep(time.Second) {
		in, _ := client.Inspect(ctx, r.self())
		now := in.WAL.Replayed
		if in.State == replicas.Copying {
			size, _ := m.System.Run(ctx, "du", "-sm", postgresFolder)
			_, _ = fmt.Sscan(size, &now)
		}
		switch {
		case in.State == replicas.Running && (in.IsPrimary() || in.IsSynchronous):
			return none, nil
		case now > position:
			position, progressed = now, time.Now()
		case time.Since(progressed) < patience:
		case mayCopy && hasRunningPrimary(ctx, client, r.listOthers()) && client.CopyAgain(ctx) == nil:
			m.System.Report("the standby does not catch up, so it is copied again")
			position, progressed, mayCopy = 0, time.Now(), false
		default:
			return none, fmt.Errorf("PostgreSQL is not ready yet; see there: journalctl -u %s; then repeat the command", postgresUnit)
		}
		if in.State == replicas.Copying && time.Since(reported) > 10*time.Second {
			reported = time.Now()
			m.System.Report(fmt.Sprintf("copying the data: %d MiB so far", now))
		}
	}
}

// hasRunningPrimary must precede a new copy. Patroni deletes the standby's data first, and asks only whether a member holds the leader key.
func hasRunningPrimary(ctx context.Context, client *replicas.Client, members []api.ReplicaMember) bool {
	return slices.ContainsFunc(members, func(m api.ReplicaMember) bool { return client.RunsPrimary(ctx, m) })
}

// useReplica is SetUpInstance on a primary, whose data only Patroni manages.
func (m Manager) useReplica(ctx context.Context, in Instance) error {
	const leastConnections = 25 // Patroni ignores a lower limit
	if !in.Replicas.Has(in.Target) {
		return errors.New("it still has a former replica; to move that aside: meshnode db replicate")
	}
	if !in.Resizes {
		return nil
	}
	return restartMembersWith(ctx, in, "max_connections", max(in.Connections, leastConnections))
}

// restartMembersWith changes a setting on all members, and restarts those that need it.
func restartMembersWith(ctx context.Context, in Instance, setting string, value any) error {
	r := Replica{Set: in.Replicas, Node: in.Target}
	client, err := replicas.NewClient(r.Set, r.Node)
	if err != nil {
		return err
	}
	err = client.SetParameter(ctx, setting, value)
	for _, member := range append(r.listOthers(), r.self()) { // a standby's limit must not be below the primary's
		unchanged := retryFor(10*time.Second, func() error {
			state, _ := client.Inspect(ctx, member)
			if !state.NeedsRestart {
				return errors.New("it needs no restart")
			}
			return nil
		})
		if err == nil && unchanged == nil {
			announceRestart(postgresUnit)
			err = client.Restart(ctx, member)
		}
	}
	return err
}
