package node

import (
	"errors"
	"fmt"
	"os"

	"meshnode/node/config"
	"meshnode/node/host/isolation"
	"meshnode/store/spec"
)

// listFirstSettings returns the settings of a cluster that this server founds.
func (n *Node) listFirstSettings() map[string]string {
	if !n.s.Isolate {
		return nil
	}
	return map[string]string{spec.SettingIsolation: spec.IsolationOn}
}

// takeDataFolder prepares the folder of a server whose node has run without privileges so far.
func takeDataFolder(s config.Settings) error {
	if !s.Isolate {
		return nil
	}
	if os.Geteuid() != 0 {
		return errors.New("-isolate needs a node that runs as root; start it as root, or leave the flag out")
	}
	if err := isolation.TakeDataFolder(s.DataDir); err != nil {
		return fmt.Errorf("give the data folder to root: %w", err)
	}
	return nil
}

func (n *Node) newIsolation() *isolation.Manager {
	return isolation.New(isolation.Options{Folder: n.dir.Dir, Logger: n.log, IsWanted: func() bool {
		setting := n.cluster.State().Setting(spec.SettingIsolation)
		return setting == spec.IsolationOn || setting == "" && n.s.Isolate
	}})
}
