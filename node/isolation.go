package node

import (
	"errors"
	"fmt"
	"os"

	"meshnode/node/host/isolation"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

// initialSettings returns the settings for a cluster that this server founds. -isolate is the set-up of "server add" and the packages.
// Without it, each deploy decides on its project's user, and apps that run in place keep the node's.
func (n *Node) initialSettings() map[string]string {
	settings := map[string]string{spec.SettingOwnPorts: spec.OwnPortsClosed}
	if n.s.Isolate {
		settings[spec.SettingIsolation] = spec.IsolationOn
	}
	return settings
}

// takeDataFolder makes root the owner of the data folder if -isolate is set. Earlier runs may have been unprivileged.
func takeDataFolder(s config.Settings) error {
	if !s.Isolate {
		return nil
	}
	if os.Geteuid() != 0 {
		return errors.New("-isolate needs a node that runs as root; start it as root, or leave the flag out")
	}
	if err := isolation.ChownDataFolder(s.DataDir); err != nil {
		return fmt.Errorf("give the data folder to root: %w", err)
	}
	return nil
}

func (n *Node) newIsolationManager() *isolation.Manager {
	return isolation.New(isolation.Options{Folder: n.dir.Dir, Logger: n.log, IsWanted: func() bool {
		setting := n.cluster.State().Setting(spec.SettingIsolation)
		return setting == spec.IsolationOn || (setting == "" && n.s.Isolate)
	}, IsForbidden: func() bool { return n.cluster.State().Setting(spec.SettingIsolation) == spec.IsolationOff }})
}
