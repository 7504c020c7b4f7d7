package dbsetup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/databases/replicas"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/redisinfo"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

// askRedis returns "" if the instance does not answer.
func (m Manager) askRedis(ctx context.Context, r Replica, command ...string) string {
	m.System.Environ = append(slices.Clone(m.System.Environ), "REDISCLI_AUTH="+r.Database.Password)
	args := append([]string{"10", "redis-cli", "-p", fmt.Sprint(r.Database.InstancePort())}, command...)
	reply, _ := m.System.Run(ctx, "timeout", args...)
	return reply
}

var redisVersionRE = regexp.MustCompile(`(\w+) server v=(\d+\.\d+)`)

func (m Manager) inspectRedis(ctx context.Context, r Replica) (f ReplicaFacts) {
	names, _ := os.ReadFile(r.namesFile()) // a server without that file is no member
	_, _ = fmt.Sscan(string(names), &f.Set, &f.Member)
	f.IsMember, f.FreeMiB = stat.MayExist(r.startDropIn()), measureDatabasesDisk()
	banner, _ := m.System.Run(ctx, spec.RedisProgram, "--version") // it need not be installed
	version := redisVersionRE.ReplaceAllString(redisVersionRE.FindString(banner), "$1 $2")
	f.Versions = map[string]string{"redis-server": version}
	info := redisinfo.Parse(m.askRedis(ctx, r, "INFO"))
	isRunning := info["role"] != ""
	_, sentinelErr := m.System.Run(ctx, "systemctl", "is-active", r.sentinelUnit())
	f.IsPrimary, f.IsRunning = isRunning && !info.IsReplica(), isRunning && sentinelErr == nil
	f.HasLostFiles = isRunning && replicas.HasLostFiles(r.Database.Database, info)
	if stat.Exists(r.Database.SettingsFile()) && (info.HasKeys() || !isRunning) {
		f.DataVersion = version
	}
	f.Parameters = make(map[string]string)
	for _, name := range append(replicas.ListSharedSettings(), "databases") { // that one cannot change while it runs
		_, value, hasValue := strings.Cut(m.askRedis(ctx, r, "CONFIG", "GET", name), "\n")
		if hasValue {
			f.Parameters[name] = value
		}
	}
	return f
}

func (m Manager) installRedis(ctx context.Context, _ Replica) error {
	return m.installEngine(ctx, spec.Redis)
}

// holdRedisPorts lets the servers of a planned set probe this one. A member has its ports open already, but only to the present set.
func (m Manager) holdRedisPorts(ctx context.Context, r Replica) error {
	for _, unit := range r.listUnits() {
		if stat.Exists(formatPeersDropInPath(unit)) {
			err := appendSetting(formatPeersDropInPath(unit), formatAllowedPeers(r.Set))
			if err != nil {
				return err
			}
		}
	}
	err := m.applyPeers(ctx, r)
	if err != nil {
		return err
	}
	for _, port := range r.ListPorts() {
		err = m.holdPort(ctx, r, port)
		if err != nil && !stat.MayExist(r.startDropIn()) {
			return err
		}
	}
	return nil
}

// applyPeers sets a property to its default, because a reload alone leaves a unit that runs with its former filter.
func (m Manager) applyPeers(ctx context.Context, r Replica) error {
	commands := [][]string{{"systemctl", "daemon-reload"}}
	for _, unit := range r.listUnits() {
		if stat.Exists(formatPeersDropInPath(unit)) {
			commands = append(commands, []string{"systemctl", "set-property", "--runtime", unit, "IPAccounting=no"})
		}
	}
	return m.System.RunAll(ctx, commands...)
}

// configureRedis makes this server a member of a new set, and starts it. A primary that runs is not restarted: its node opens it.
func (m Manager) configureRedis(ctx context.Context, r Replica) error {
	m.Ports.Close()
	err := m.stopSentinel(ctx, r)
	if err == nil && !stat.MayExist(r.Database.SettingsFile()) {
		err = m.initializeStandby(ctx, r)
	}
	if err != nil {
		return err
	}
	err = m.writeMemberFolder(ctx, r)
	if err != nil {
		return err
	}
	err = writeMemberUnits(r)
	if err != nil {
		return err
	}
	return m.startRedis(ctx, r)
}

func (m Manager) initializeStandby(ctx context.Context, r Replica) error {
	if r.Node == r.Set.Primary {
		return fmt.Errorf("the data folder %s is missing; mount its disk", r.Database.Folder())
	}
	err := m.initializeFolder(ctx, r.instance())
	if err != nil {
		return err
	}
	return appendSetting(r.Database.SettingsFile(), formatSharedSettings(r.Set))
}

func (m Manager) writeMemberFolder(ctx context.Context, r Replica) error {
	folder := r.Database.MemberFolder()
	listen, dial := replicas.FindLocalAddresses(r.self())
	identity, root, err := replicas.IssueCertificate(r.Set.Authority, r.self().IP, dial)
	if err != nil {
		return err
	}
	err = m.System.RunAll(ctx, []string{"rm", "-rf", folder}, []string{"install", "-d", "-m", "700", folder})
	if err != nil {
		return err
	}
	files := map[string]string{r.Database.IdentityFile(r.self()): identity, r.Database.RootFile(): root,
		r.sentinelFile(): formatSentinelSettings(r, listen), r.namesFile(): r.Set.Name + " " + r.self().Name + "\n"}
	for path, text := range files {
		err = wholefile.Write(path, []byte(text), 0o600)
		if err != nil {
			return err
		}
	}
	return m.System.RunAll(ctx, []string{"chown", "-hR", "redis:", folder}, []string{"sync", folder})
}

func writeMemberUnits(r Replica) error {
	files := map[string]string{formatUnitPath(r.sentinelUnit()): formatSentinelUnit(r), r.startDropIn(): formatStartDropIn(r)}
	for _, unit := range r.listUnits() {
		files[formatPeersDropInPath(unit)] = peersDropInText + formatAllowedPeers(r.Set)
	}
	for path, text := range files {
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), writeSetting(path, text))
		if err != nil {
			return err
		}
	}
	return writeUnit(r.instance())
}

// startRedis does not wait, because the nodes tell how the members are.
func (m Manager) startRedis(ctx context.Context, r Replica) error {
	if !stat.MayExist(r.startDropIn()) || !stat.MayExist(r.sentinelFile()) {
		return nil
	}
	err := m.applyPeers(ctx, r)
	if err != nil {
		return err
	}
	return m.System.RunAll(ctx, append([]string{"systemctl", "enable", "--now"}, r.listUnits()...))
}

func (m Manager) stopSentinel(ctx context.Context, r Replica) error {
	if !stat.MayExist(formatUnitPath(r.sentinelUnit())) {
		return nil
	}
	return m.System.RunAll(ctx, []string{"systemctl", "disable", "--now", r.sentinelUnit()})
}

func (m Manager) stopRedis(ctx context.Context, r Replica) error {
	err := m.stopSentinel(ctx, r)
	if err != nil || !stat.MayExist(r.instance().unitFile()) {
		return err
	}
	return m.System.RunAll(ctx, []string{"systemctl", "disable", "--now", r.Database.Unit()})
}

// removeMemberFiles removes the drop-in last, which marks the work as unfinished until then.
func (m Manager) removeMemberFiles(ctx context.Context, r Replica) error {
	unit := formatUnitPath(r.sentinelUnit())
	remove := []string{"rm", "-rf", unit, unit + ".d", r.Database.MemberFolder(), formatPeersDropInPath(r.Database.Unit()),
		r.startDropIn()}
	return m.System.RunAll(ctx, remove, []string{"systemctl", "daemon-reload"})
}

// runRedisAlone returns to the instance of "db create", with this member's data.
func (m Manager) runRedisAlone(ctx context.Context, r Replica) error {
	hasFolder := stat.MayExist(r.Database.SettingsFile())
	announceRestart(r.Database.Unit())
	err := m.stopRedis(ctx, r)
	if err == nil && hasFolder {
		err = m.writeAloneSettings(ctx, r.Database.SettingsFile())
	}
	if err != nil {
		return err
	}
	err = m.removeMemberFiles(ctx, r)
	if err != nil || !hasFolder {
		return err
	}
	return m.startInstance(ctx, r.instance())
}

// writeAloneSettings deletes a replica's line. After a later "replicaof no one", Redis would still try to connect, and may crash.
func (m Manager) writeAloneSettings(ctx context.Context, path string) error {
	err := m.System.RunAll(ctx, []string{"runuser", "-u", "redis", "--", "sed", "-i", "/^replicaof /d", path})
	if err != nil {
		return err
	}
	return appendSetting(path, aloneSettings)
}

// setRedisAside leaves the server without an instance of the Redis.
func (m Manager) setRedisAside(ctx context.Context, r Replica) error {
	err := m.stopRedis(ctx, r)
	if err != nil {
		return err
	}
	err = errors.Join(os.RemoveAll(r.instance().unitFile()), os.RemoveAll(r.Database.MemberFolder())) // no key is to stay behind
	if err == nil && stat.MayExist(r.Database.SettingsFile()) {
		err = m.moveAside(r.Database.Folder(), r.Database.App)
	}
	if err != nil {
		return err
	}
	return m.removeMemberFiles(ctx, r)
}

// useRedisMember is SetUpInstance on a member, whose data only a new set may replace.
func (m Manager) useRedisMember(ctx context.Context, in Instance) error {
	undo := api.FormatDatabaseCommand("replicate", in.DatabaseID) + " -undo"
	switch {
	case in.Resizes:
		return fmt.Errorf("%s has replicas, which need the same limit; first run: %s", in.App, undo)
	case in.State != api.DatabaseUp || !in.Replicas.Has(in.Target):
		return fmt.Errorf("it has a replica of %s that is not the primary; see: meshnode status; to go on with one server: %s",
			in.App, undo)
	}
	return m.startRedis(ctx, Replica{Database: in.DatabaseResult})
}
