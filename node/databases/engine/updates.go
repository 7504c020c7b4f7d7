package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

// FindPostmaster returns the main process of this server's PostgreSQL, or 0. Only root can tell.
func FindPostmaster() int {
	file, err := rights.Open(spec.DatabasesFolder + "/postgres/postmaster.pid")
	if err != nil {
		return 0
	}
	defer file.Close()
	var pid int
	_, _ = fmt.Fscan(file, &pid) // 0 for a file that is being written
	return pid
}

var engineProgramRE = regexp.MustCompile(`^(/usr/lib/postgresql/\d+)/bin/postgres$|^/usr/bin/redis-[a-z-]+$`)

// IsReplaced reports whether a process runs an engine's program that a package has replaced with one that works.
func IsReplaced(ctx context.Context, pid int) bool {
	path, isDeleted := strings.CutSuffix(procfs.Link(fmt.Sprintf("/proc/%d/exe", pid)), " (deleted)")
	path = strings.TrimSuffix(path, ".dpkg-tmp") // dpkg keeps the former file under that name for a moment
	match := engineProgramRE.FindStringSubmatch(path)
	if !isDeleted || match == nil {
		return false
	}
	unfinished, _ := filepath.Glob(cmp.Or(match[1], "/usr") + "/[bl]i[nb]/*.dpkg-new") // the pattern is valid
	if match[1] == "" {
		path = spec.RedisProgram
	}
	return len(unfinished) == 0 && program{command: []string{path, "--version"}}.run(ctx) == nil
}

// StopPostgres ends the instance, which systemd then starts again. The checkpoint shortens its stop.
func StopPostgres(ctx context.Context, pid int) error {
	limited, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_ = postgresDatabase{socket: spec.PostgresSocketFolder}.run(limited, "checkpoint") // the stop makes one anyway
	return Stop(ctx, pid)
}

// Stop sends the signal on which both engines save their data and end, and waits for that.
func Stop(ctx context.Context, pid int) error {
	err := syscall.Kill(pid, syscall.SIGINT)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return await(ctx, func(context.Context) error {
		if syscall.Kill(pid, 0) == nil {
			return errors.New("it has not ended")
		}
		return nil
	})
}

// isOutdated is for a node that does not run as root.
func (p postgresDatabase) isOutdated(ctx context.Context) bool {
	if os.Geteuid() == 0 {
		return false
	}
	row, _ := p.query(ctx, superuser, `select 1 from pg_config, pg_stat_file('/proc/self/exe') running,
		pg_stat_file(setting || '/postgres') installed where name = 'BINDIR' and running.modification <> installed.modification`)
	return row != nil
}

// ReserveRoom makes a file that takes that much of a data folder's disk.
func ReserveRoom(path string, bytes uint64) error {
	file, err := rights.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	owner, err := findUser(superuser)
	if err == nil && owner != nil {
		err = file.Chown(int(owner.Uid), int(owner.Gid))
	}
	return errors.Join(err, syscall.Fallocate(int(file.Fd()), 0, 0, int64(bytes)), file.Close())
}
