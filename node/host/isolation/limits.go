package isolation

import (
	"errors"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/cgroup"
)

// limitProcesses limits each user to a quarter of the server's processes and threads. It sets RLIMIT_NPROC on parents, the processes that
// start apps. Root is exempt from the limit (getrlimit(2)), so it affects only the apps, which inherit it.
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
