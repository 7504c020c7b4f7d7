package dbsetup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const postgresSettings = `# Written once by meshnode db create. After a change: systemctl restart meshnode-postgres
listen_addresses = '127.0.0.1'
port = %d
unix_socket_directories = '%s'
shared_buffers = %dMB
timezone = 'UTC'
default_text_search_config = 'pg_catalog.english'
log_line_prefix = '%%q%%u@%%d '
`

// Every app reaches 127.0.0.1, so the superuser has no password, and no way in by TCP.
const postgresAccess = `local all postgres peer map=meshnode
local all all scram-sha-256
host all all 127.0.0.1/32 scram-sha-256
`

const redisSettings = `# Written once by meshnode db create.
dir %s
bind 127.0.0.1
port %d
requirepass %s
appendonly yes
save ""
# A queue must never lose a key, so a full instance refuses writes.
maxmemory %dmb
maxmemory-policy noeviction
repl-diskless-sync no
`

// Type=exec, because the node should not wait for a long recovery.
const instanceUnit = `# Written once by meshnode db create.
[Unit]
Description=%[1]s: a database of meshnode's projects
RequiresMountsFor=%[2]s
# At shutdown, the workers end first.
Before=meshnode.service
StartLimitIntervalSec=0

[Service]
Type=exec
User=%[3]s
ExecStart=%[4]s
Restart=always
RestartSec=2
KillMode=mixed
KillSignal=SIGINT
TimeoutStopSec=1h
RuntimeDirectory=%[1]s
LimitNOFILE=65536
OOMPolicy=continue
OOMScoreAdjust=-600
Environment=PG_OOM_ADJUST_FILE=/proc/self/oom_score_adj
NoNewPrivileges=yes
ProtectSystem=full
ProtectHome=yes

[Install]
WantedBy=multi-user.target
`

// readMemorySize returns MiB, or 0.
func readMemorySize() (size int) {
	text, _ := os.ReadFile("/proc/meminfo")
	_, _ = fmt.Sscanf(string(text), "MemTotal: %d", &size)
	return size >> 10
}

func formatConnections(in Instance) string {
	const redisDefault = 10000
	if in.Engine == spec.Redis {
		return fmt.Sprintln("maxclients", max(in.Connections, redisDefault))
	}
	return fmt.Sprintln("max_connections =", in.Connections)
}

// formatSettings returns the files of a new data folder. They leave most of the memory to the server's workers.
func formatSettings(in Instance, memory int, nodeUser string) map[string]string {
	files, main := make(map[string]string), filepath.Base(in.SettingsFile())
	if in.Engine == spec.Redis {
		files[main] = fmt.Sprintf(redisSettings, in.Folder(), in.InstancePort(), in.Password, max(memory/4, 128)) + formatConnections(in)
		if in.State != api.DatabaseIncomplete { // as the replica of nothing, it serves nobody until a restore has filled it
			files[main] += "replicaof 127.0.0.1 1\n"
		}
		return files
	}
	files[main] = fmt.Sprintf(postgresSettings, spec.PostgresPort, spec.PostgresSocketFolder, min(max(memory/8, 128), 8<<10)) +
		formatConnections(in)
	files["pg_hba.conf"] = postgresAccess
	files["pg_ident.conf"] = formatUserMap(nodeUser)
	return files
}

func formatUserMap(nodeUser string) string {
	return fmt.Sprintf("meshnode postgres postgres\nmeshnode root postgres\nmeshnode %q postgres\n", nodeUser)
}

func formatUnit(in Instance) (string, error) {
	if in.Engine == spec.Redis {
		return fmt.Sprintf(instanceUnit, in.Unit(), in.Folder(), in.Engine, spec.RedisProgram+" "+in.SettingsFile()), nil
	}
	version, err := readDataVersion()
	return formatPostgresUnit(version), err
}

func readDataVersion() (string, error) {
	version, err := os.ReadFile(filepath.Join(postgresFolder, "PG_VERSION"))
	return strings.TrimSpace(string(version)), err
}

func formatProgramFolder(version string) string { return "/usr/lib/postgresql/" + version + "/bin" }

func formatPostgresUnit(version string) string {
	command := formatProgramFolder(version) + "/postgres -D " + postgresFolder
	return fmt.Sprintf(instanceUnit, postgresUnit, postgresFolder, spec.Postgres, command)
}
