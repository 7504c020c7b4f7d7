package lab

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// ReviveRemoved starts a node that force-leave has removed, and expects it to end without having run an app. Then it follows the
// printed remedy, after which the node can join again.
func (n *Node) ReviveRemoved() error {
	begun := time.Now()
	n.Restart()
	_, _, err := n.Exited(time.Minute)
	why := n.Run("status").Err
	remedy := regexp.MustCompile(`rm -r (\S+ \S+),`).FindStringSubmatch(why)
	if err != nil || remedy == nil || !n.Logged("worker is ready", begun).IsZero() {
		return fmt.Errorf("the removed %s has run an app, or does not say why not: %s: %w", n.Name, why, err)
	}
	return n.Command("rm", strings.Fields("-r "+remedy[1])...).Run()
}

// AwaitDataRecord waits until the cluster has recorded, or has ceased to record, that this server holds files in a shared path.
func (n *Node) AwaitDataRecord(path string, isWanted bool) {
	n.lab.t.Helper()
	record := regexp.MustCompile(fmt.Sprintf(`%q:\s*\[\s*%q`, n.Name, path))
	Eventually(n.lab.t, time.Minute, func() error {
		if record.MatchString(n.Run("snapshot", "save", "-plain", "-partial",
			"-").Out) != isWanted { // other commands show the servers' latest reports
			return fmt.Errorf("%s on %s should be recorded: %t", path, n.Name, isWanted)
		}
		return nil
	})
}
