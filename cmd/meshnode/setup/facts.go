package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"meshnode/cmd/meshnode/local"
	"meshnode/node/api"
	"meshnode/node/config"
	"meshnode/node/host/stat"
)

const keyFile = "cluster.key"

// Facts are what an agent finds on its machine.
type Facts struct {
	Hostname    string       `json:"hostname"`
	Version     string       `json:"version"` // of the agent
	Time        time.Time    `json:"time"`
	HasTrueTime bool         `json:"has_true_time"` // NTP keeps its clock
	Addresses   []netip.Addr `json:"addresses"`     // the best for other servers first
	// Obstacles keep it from becoming a server. Each has its remedy.
	Obstacles []string `json:"obstacles"`

	DataDir     string     `json:"data_dir"`
	Variables   Variables  `json:"variables"`
	Key         string     `json:"key"`          // the cluster key that it has or was given
	HasState    bool       `json:"has_state"`    // its node has run, and has not left its cluster
	IsInstalled bool       `json:"is_installed"` // the service's program equals the agent
	Status      api.Status `json:"status"`       // zero if no node answers
}

func (m Machine) inspect(ctx context.Context, _ api.None) (f Facts, err error) {
	err = m.runLocked(ctx, func() (err error) {
		f = Facts{Version: m.Version, Addresses: local.ListAddresses(), Obstacles: m.findObstacles(ctx), DataDir: m.DataDir,
			Variables: parseVariables(m.ReadVariables()), HasState: m.hasState(), Status: m.askStatus(ctx),
			IsInstalled: haveSameContent(m.Program, m.findServiceProgram(ctx))}
		stored, _ := os.ReadFile(filepath.Join(m.DataDir, keyFile)) // a new server has none
		f.Key = cmp.Or(strings.TrimSpace(string(stored)), f.Variables["key"])
		synchronized, _ := m.runCommand(ctx, "timedatectl", "show", "--value", "--property=NTPSynchronized") // unknown counts as no
		f.Time, f.HasTrueTime = time.Now(), synchronized == "yes"
		f.Hostname, err = os.Hostname()
		return err
	})
	return f, err
}

func (m Machine) hasState() bool { return stat.Exists(filepath.Join(m.DataDir, "raft", "raft.db")) }

func (m Machine) askStatus(ctx context.Context) api.Status {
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

func (m Machine) findObstacles(ctx context.Context) (found []string) {
	if err := m.checkNodeJS(ctx); err != nil {
		found = append(found, err.Error())
	}
	if !stat.Exists("/run/systemd/system") {
		found = append(found, "systemd does not run it; have its init system run: meshnode -isolate -join ADDRESS")
	}
	if len(listMissingPackages()) > 0 && findProgram("apt-get")+findProgram("dnf") == "" {
		found = append(found, "it has neither apt nor dnf; install Node.js with npm there first")
	}
	if findProgram("useradd") == "" {
		found = append(found, "it has no useradd; install the package passwd or shadow-utils there first")
	}
	return found
}

var (
	portHolder = regexp.MustCompile(`"([^"]+)",pid=(\d+)`)
	systemUnit = regexp.MustCompile(`(?m)/system\.slice/([\w@.-]+)\.service$`)
)

// checkPorts returns a line for each TCP port that another program has.
func (m Machine) checkPorts(ctx context.Context, ports []string) (taken []string, _ error) {
	for _, port := range ports {
		l, err := listenTCP(ctx, ":"+port)
		if err == nil {
			l.Close()
		} else if errors.Is(err, syscall.EADDRINUSE) {
			taken = append(taken, m.describeHolder(ctx, port))
		}
	}
	return taken, nil
}

func (m Machine) describeHolder(ctx context.Context, port string) string {
	sockets, _ := m.runCommand(ctx, "ss", "-Hltunp", "sport = :"+port) // then the holder has no name
	holder := portHolder.FindStringSubmatch(sockets)
	if holder == nil {
		return "another program holds port " + port + "; stop it"
	}
	groups, _ := os.ReadFile("/proc/" + holder[2] + "/cgroup")
	if unit := systemUnit.FindSubmatch(groups); unit != nil && strings.HasPrefix(string(unit[1]), holder[1]) {
		return fmt.Sprintf("%s holds port %s; to stop it, run there: systemctl disable --now %s", holder[1], port, unit[1])
	}
	return fmt.Sprintf("%s (process %s) holds port %s; stop it", holder[1], holder[2], port)
}

// diagnose is doctor for a node that would start with these variables. With the key it can try UDP to running nodes.
func (m Machine) diagnose(ctx context.Context, v Variables) ([]api.Check, error) {
	m.listener.close()
	settings, _, err := config.Load([]string{"-data-dir", m.DataDir}, v.Environ())
	if err != nil {
		return nil, err
	}
	return local.DiagnoseServer(ctx, settings), nil
}
