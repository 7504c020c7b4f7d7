package isolation

import (
	"errors"

	"golang.org/x/sys/unix"

	"meshnode/node/host/cgroup"
)

// limitProcesses lets each user have a quarter of the processes and threads that this server can have. It sets the limit on the processes
// that start apps. They are root's, so it binds only their children (getrlimit(2)).
func limitProcesses(parents ...int) (err error) {
	share := cgroup.TaskLimit("/") / 4
	for _, pid := range parents {
		var limit unix.Rlimit
		if err := unix.Prlimit(pid, unix.RLIMIT_NPROC, nil, &limit); err != nil {
			return err
		}
		limit.Cur, limit.Max = min(limit.Cur, share), min(limit.Max, share)
		err = errors.Join(err, unix.Prlimit(pid, unix.RLIMIT_NPROC, &limit, nil))
	}
	return err
}
