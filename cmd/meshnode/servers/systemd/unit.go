package systemd

import (
	"strings"
)

// The name and paths of the service.
const (
	UnitName = "meshnode.service"
	DataDir  = "/var/lib/meshnode"          // data folder that systemd makes for the service
	EnvFile  = "/etc/meshnode/meshnode.env" // its flags, as variables
)

// Unit is a systemd unit to be written.
type Unit struct {
	Program string
	User    string
	DataDir string
	Path    string   // PATH of the workers; empty = systemd's
	Args    []string // of the node
}

// Text is the unit. deploy/meshnode.service is the one for /usr/local/bin, the user meshnode and no flags.
func (u Unit) Text() string {
	var b strings.Builder
	line := func(words ...string) { b.WriteString(strings.Join(words, "") + "\n") }
	line("[Unit]")
	line("Description=meshnode: runs apps on every core of every server and shares their connections")
	line("Wants=network-online.target")
	line("After=network-online.target")
	b.WriteString(requireMounts(u.DataDir))
	line("# It is never given up: a server that comes back after hours is to rejoin by itself.")
	line("StartLimitIntervalSec=0")
	line()
	line("[Service]")
	line("# It says when it is up, and goes on saying that it is well.")
	line("Type=notify")
	line("NotifyAccess=main")
	line("WatchdogSec=30")
	line("# A server that joins waits for the others as long as it takes.")
	line("TimeoutStartSec=infinity")
	if u.User != "root" {
		line("User=", u.User)
	}
	line("# Any flag as MESHNODE_<FLAG>, MESHNODE_KEY too; owned by root, mode 0600.")
	line("EnvironmentFile=-", EnvFile)
	line("Environment=", unitWord("MESHNODE_DATA_DIR="+u.DataDir))
	if u.Path != "" {
		line("# Where workers' programs are, node among them.")
		line("Environment=", unitWord("PATH="+u.Path))
	}
	line("ExecStart=", command(append([]string{u.Program}, u.Args...)...))
	line("# systemctl reload puts the program that is on the disk now in the place of the running one; workers stay.")
	line("ExecReload=", command(u.Program, "upgrade", u.Program))
	line("Restart=always")
	line("RestartSec=100ms")
	line()
	if u.DataDir == DataDir {
		line("# State survives upgrades; other users may pass through it, but not look into it.")
		line("StateDirectory=meshnode")
		line("StateDirectoryMode=0711")
		line()
	}
	line("# The node is asked to stop and ends its workers itself, after their connections; what is left at the end is killed.")
	line("KillMode=mixed")
	line("TimeoutStopSec=180") // browsers take 68 s to forget an address, a replica 20 s to hand over, and connections 60 s to finish
	line("# A worker that runs out of memory is the node's to replace, and no reason to stop the service. The node itself goes last.")
	line("OOMPolicy=continue\nOOMScoreAdjust=-500")
	line("# Limits on workers are cgroups below the service's own.")
	line("Delegate=yes")
	line()
	line("# Two descriptors for each connection that crosses this server; the default of 1024 is soon used up.")
	line("LimitNOFILE=1048576")
	if u.User != "root" {
		line("# Ports below 1024 without root. The other two are for floating addresses; workers do not inherit them.")
		line("AmbientCapabilities=CAP_NET_BIND_SERVICE CAP_NET_ADMIN CAP_NET_RAW")
		b.WriteString(confined)
	}
	line()
	line("[Install]")
	line("WantedBy=multi-user.target")
	return b.String()
}

func requireMounts(dir string) string {
	return "# On a disk that is not mounted yet, the node would start empty.\nRequiresMountsFor=" + unitWord(dir) + "\n"
}

// confined is what a service that is not root's cannot do.
const confined = `# More than that neither the node nor a worker ever gets; and what no app has to do, none can.
CapabilityBoundingSet=CAP_NET_BIND_SERVICE CAP_NET_ADMIN CAP_NET_RAW
ProtectSystem=full
` + restrictions

// restrictions hold with and without isolation.
const restrictions = `NoNewPrivileges=yes
ProtectKernelTunables=yes
ProtectKernelModules=yes
ProtectKernelLogs=yes
ProtectClock=yes
ProtectHostname=yes
RestrictRealtime=yes
LockPersonality=yes
SystemCallArchitectures=native
`

// command is a command line of a unit, where also $ means more than it is.
func command(words ...string) string {
	out := make([]string, len(words))
	for i, w := range words {
		out[i] = unitWord(strings.ReplaceAll(w, "$", "$$"))
	}
	return strings.Join(out, " ")
}

// unitWord is a word of a unit: systemd takes % for more than it is, and spaces for the end.
func unitWord(word string) string {
	word = strings.NewReplacer("%", "%%", `\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(word)
	if strings.ContainsAny(word, " \t'\";") || word == "" {
		return `"` + word + `"`
	}
	return word
}
