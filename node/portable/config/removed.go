package config

import (
	"fmt"
	"path/filepath"
)

// RemovedFile marks the data folder of a server that force-leave or recover has removed. Its node does not start.
const RemovedFile = "raft/given-up"

// DescribeRemoval tells the operator of such a server what to do.
func DescribeRemoval(dataDir string) string {
	return fmt.Sprintf("this server was given up with force-leave, server remove or recover, so it runs nothing: "+
		"its data may be outdated; to admit it again, run meshnode server add on your laptop, or here: rm -r %s %s, then start it again",
		filepath.Join(dataDir, "raft"), filepath.Join(dataDir, IdentityFile))
}
