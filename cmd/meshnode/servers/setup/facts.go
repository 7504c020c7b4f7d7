package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"meshnode/cmd/meshnode/local"
	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

const keyFile = "cluster.key"

// Facts describes a machine, as inspected by the setup agent running on it.
type Facts struct {
	Hostname    string       `json:"hostname"`
	Version     string       `json:"version"` // of the agent
	Time        time.Time    `json:"time"`
	ClockSynced bool         `json:"has_true_time"` // synchronized by NTP
	Addresses   []netip.Addr `json:"addresses"`     // best for peer traffic first
	// Blockers are the problems that prevent setup. Each message includes a remedy.
	Blockers []string `json:"obstacles"`

	DataDir       string     `json:"data_dir"`
	Variables     Variables  `json:"variables"`    // node settings from the service's environment file
	Key           string     `json:"key"`          // the stored or configured cluster key
	HasState      bool       `json:"has_state"`    // a node has run here and has not left its cluster
	IsRemoved     bool       `json:"is_removed"`   // its cluster has told it so
	IsRebooting   bool       `json:"is_rebooting"` // it has not booted since the call Reboot
	FormerKeys    []string   `json:"former_keys"`  // fingerprints of the keys that its cluster has replaced
	HasSameBinary bool       `json:"is_installed"` // the service's binary is identical to the agent's
	Status        api.Status `json:"status"`       // zero if no node responds
}

func (m Machine) gatherFacts(ctx context.Context, _ api.None) (f Facts, err error) {
	err = m.runLocked(ctx, func() (err error) {
		f = Facts{Version: m.Version, Addresses: local.ListAddresses(), Blockers: m.findBlockers(ctx), DataDir: m.DataDir,
			Variables: parseVariables(systemd.ReadEnvFile(m.EnvFile)), HasState: m.hasState(), Status: m.fetchStatus(ctx),
			HasSameBinary: haveSameContent(m.Program, m.findServiceProgram(ctx))}
		stored, _ := os.ReadFile(filepath.Join(m.DataDir, keyFile)) // a new server has none
		f.Key = cmp.Or(strings.TrimSpace(string(stored)), f.Variables["key"])
		former, _ := os.ReadFile(filepath.Join(m.DataDir, keyFile+".former")) // absent before the first rotation
		f.FormerKeys, f.IsRemoved = strings.Fields(string(former)), stat.Exists(filepath.Join(m.DataDir, config.RemovedFile))
		synchronized, _ := m.System.Run(ctx, "timedatectl", "show", "--value", "--property=NTPSynchronized") // unknown counts as no
		f.Time, f.ClockSynced = time.Now(), synchronized == "yes"
		f.IsRebooting = stat.Exists(rebootMark)
		f.Hostname, err = os.Hostname()
		return err
	})
	return f, err
}

func (m Machine) hasState() bool { return stat.Exists(filepath.Join(m.DataDir, "raft", "raft.db")) }

func (m Machine) fetchStatus(ctx context.Context) api.Status {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	client := m.newClient()
	defer client.Close()
	status, _ := api.Ask(ctx, client, api.OpStatus, api.None{}) // a new server has no node
	return status
}

func haveSameContent(a, b string) bool {
	first, errA := os.ReadFile(a)
	second, errB := os.ReadFile(b)
	return errA == nil && errB == nil && bytes.Equal(first, second)
}

func (m Machine) findBlockers(ctx context.Context) (found []string) {
	if err := m.checkNodeJS(ctx); err != nil {
		found = append(found, err.Error())
	}
	if !stat.Exists("/run/systemd/system") {
		found = append(found, "it does not use systemd; have its init system run: meshnode -isolate -join ADDRESS")
	}
	if len(listMissingPackages()) > 0 && system.LookPath("apt-get")+system.LookPath("dnf") == "" {
		found = append(found, "it has neither apt nor dnf; install Node.js with npm there first")
	}
	if system.LookPath("useradd") == "" {
		found = append(found, "it has no useradd; install the package passwd or shadow-utils there first")
	}
	return found
}

// checkPorts returns a message for each of the TCP ports that is already in use.
func (m Machine) checkPorts(ctx context.Context, ports []string) (inUse []string, _ error) {
	for _, port := range ports {
		l, err := system.ListenTCP(ctx, ":"+port)
		if err == nil {
			l.Close()
		} else if errors.Is(err, syscall.EADDRINUSE) {
			inUse = append(inUse, m.System.DescribePortOwner(ctx, port))
		}
	}
	return inUse, nil
}

// runDiagnostics runs the "meshnode doctor" checks for a node configured with v. Given the key, it also tests UDP to running nodes.
func (m Machine) runDiagnostics(ctx context.Context, v Variables) ([]api.Check, error) {
	m.probeListener.Close()
	settings, _, err := config.Load([]string{"-data-dir", m.DataDir}, v.Environ())
	if err != nil {
		return nil, err
	}
	return local.DiagnoseServer(ctx, settings), nil
}
