package dbsetup

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"

	"meshnode/node/databases/replicas"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// A member's files are on the disk of its data, so that nothing starts without that disk.
const (
	postgresFolder = spec.DatabasesFolder + "/postgres"
	replicaFolder  = spec.DatabasesFolder + "/replica"
	etcdFolder     = replicaFolder + "/etcd"
	etcdFile       = replicaFolder + "/etcd.yaml"
	patroniFile    = replicaFolder + "/patroni.yaml"
	identityFile   = replicaFolder + "/member.pem"
	rootFile       = replicaFolder + "/ca.pem"

	postgresUnit  = "meshnode-postgres"
	etcdUnit      = "meshnode-etcd"
	etcdUnitFile  = "/etc/systemd/system/" + etcdUnit + ".service"
	patroniDropIn = "/etc/systemd/system/" + postgresUnit + ".service.d/patroni.conf"
)

const etcdUnitText = `# Written by meshnode db replicate.
[Unit]
Description=meshnode-etcd: records which PostgreSQL is the primary
RequiresMountsFor=` + replicaFolder + `
Wants=network-online.target
After=network-online.target
Before=` + postgresUnit + `.service
StartLimitIntervalSec=0

[Service]
Type=exec
User=postgres
Environment=ETCD_UNSUPPORTED_ARCH=arm64
ExecStart=/usr/bin/etcd --config-file ` + etcdFile + `
Restart=always
RestartSec=3
TimeoutStopSec=15
# Neither a build nor busy workers may cause an election.
CPUWeight=1000
IOWeight=1000
OOMScoreAdjust=-600
NoNewPrivileges=yes
ProtectSystem=full
ProtectHome=yes

[Install]
WantedBy=multi-user.target
`

const patroniDropInText = `# Written by meshnode db replicate.
[Service]
ExecStart=
# A member that was replaced stays out, because its etcd does.
ExecStart=/bin/sh -c 'until etcdctl --cacert ` + rootFile + ` --cert ` + identityFile + ` --key ` + identityFile + ` \
  --endpoints https://%s endpoint health; do sleep 1; done; exec /usr/bin/patroni ` + patroniFile + `'
ExecReload=/bin/sh -c 'kill -HUP $$MAINPID'
KillSignal=SIGTERM
TimeoutStopSec=2min
`

// settings is a YAML mapping. It is written as JSON, which YAML includes.
type settings = map[string]any

func formatYAML(s settings) string {
	text, _ := json.MarshalIndent(s, "", "  ") //nolint:errchkjson // it has only texts, numbers and lists
	return string(text) + "\n"
}

func formatPatroniDropIn(self api.ReplicaMember) string {
	_, dial := replicas.FindLocalAddresses(self)
	return fmt.Sprintf(patroniDropInText, netip.AddrPortFrom(dial, spec.EtcdPort))
}

func formatEtcdSettings(r Replica, listen netip.Addr) string {
	var seats []string
	for _, m := range r.Set.Members {
		seats = append(seats, m.Name+"="+replicas.FormatPeerURL(m))
	}
	security := settings{"cert-file": identityFile, "key-file": identityFile, "trusted-ca-file": rootFile, "client-cert-auth": true}
	s := settings{"name": r.self().Name, "data-dir": etcdFolder, "logger": "zap", "log-level": "warn",
		"listen-peer-urls":            fmt.Sprint("https://", netip.AddrPortFrom(listen, spec.EtcdPeerPort)),
		"listen-client-urls":          fmt.Sprint("https://", netip.AddrPortFrom(listen, spec.EtcdPort)),
		"initial-advertise-peer-urls": replicas.FormatPeerURL(r.self()), "advertise-client-urls": "https://" + r.self().Addr(spec.EtcdPort),
		"initial-cluster": strings.Join(seats, ","), "initial-cluster-token": r.Set.Name, "initial-cluster-state": "existing",
		"client-transport-security": security, "peer-transport-security": security,
		"enable-grpc-gateway": true, "enable-v2": r.Set.UsesV2, "heartbeat-interval": 200, "election-timeout": 1500,
		"pre-vote":             true, // a member that returns causes no election
		"auto-compaction-mode": "periodic", "auto-compaction-retention": "1h", "snapshot-count": 10000, "max-wals": 2}
	if r.isFounding() {
		s["initial-cluster-state"] = "new"
	}
	return formatYAML(s)
}

func listAccessRules(set api.ReplicaSet) []string {
	rules := append(strings.Split(strings.TrimSpace(postgresAccess), "\n"), "local replication postgres peer")
	for _, m := range set.Members {
		rules = append(rules, fmt.Sprintf("hostssl replication,postgres postgres %s/%d cert", m.IP, m.IP.BitLen()))
	}
	return rules
}

// newBootstrapSettings are what the first Patroni puts into etcd for all.
func newBootstrapSettings(set api.ReplicaSet) settings {
	// A silent standby holds up commits until its sender gives up.
	parameters := settings{"wal_sender_timeout": "10s", "wal_receiver_timeout": "10s", "wal_receiver_status_interval": "2s",
		"wal_retrieve_retry_interval": "2s"}
	for name, value := range set.Parameters {
		parameters[name] = value
	}
	return settings{"method": "refuse", "refuse": settings{"command": "/bin/false"}, // never start with an empty database
		"dcs": settings{"ttl": 20, "loop_wait": 2, "retry_timeout": 8, "primary_start_timeout": 15, "primary_stop_timeout": 10,
			"synchronous_mode": true, "synchronous_node_count": replicas.Size - 1, "failsafe_mode": true,
			// A synchronous standby has all that was confirmed, however much else it lacks.
			"maximum_lag_on_failover": int64(1) << 50,
			"postgresql": settings{"use_slots": false, "use_pg_rewind": true, "remove_data_directory_on_rewind_failure": true,
				"parameters": parameters}}}
}

func formatPatroniSettings(r Replica, listen netip.Addr, nodeUser string) string {
	var endpoints []string
	for _, m := range r.Set.Members {
		endpoints = append(endpoints, m.Addr(spec.EtcdPort))
	}
	store, addresses := "etcd3", "127.0.0.1,"+listen.String()
	if r.Set.UsesV2 {
		store = "etcd"
	}
	if listen.IsUnspecified() {
		addresses = "*"
	}
	login := settings{"username": "postgres", "sslmode": "verify-ca", "sslrootcert": rootFile, "sslcert": identityFile,
		"sslkey": identityFile}
	s := settings{"scope": r.Set.Name, "name": r.self().Name, "watchdog": settings{"mode": "off"},
		"log": settings{"format": "%(levelname)s: %(message)s", "traceback_level": "DEBUG",
			"loggers": settings{"patroni.__main__": "WARNING"}},
		store: settings{"hosts": endpoints, "protocol": "https", "cacert": rootFile, "cert": identityFile, "key": identityFile},
		"ctl": settings{"cacert": rootFile, "certfile": identityFile, "keyfile": identityFile},
		"restapi": settings{"listen": netip.AddrPortFrom(listen, spec.PatroniPort), "connect_address": r.self().Addr(spec.PatroniPort),
			"cafile": rootFile, "certfile": identityFile, "keyfile": identityFile, "verify_client": "required"},
		"postgresql": settings{"data_dir": postgresFolder, "bin_dir": formatProgramFolder(r.Version),
			"listen": fmt.Sprint(addresses, ":", spec.PostgresPort), "connect_address": r.self().Addr(spec.PostgresPort),
			"use_unix_socket": true, "use_unix_socket_repl": true, "pgpass": spec.PostgresSocketFolder + "/pgpass",
			"authentication": settings{"superuser": login, "replication": login}, "basebackup": settings{"checkpoint": "fast"},
			"pg_hba": listAccessRules(r.Set), "pg_ident": strings.Split(formatUserMap(nodeUser), "\n"),
			"parameters": settings{"unix_socket_directories": spec.PostgresSocketFolder, "ssl": "on", "ssl_ca_file": rootFile,
				"ssl_cert_file": identityFile, "ssl_key_file": identityFile}}}
	if r.Node == r.Set.Primary {
		s["bootstrap"] = newBootstrapSettings(r.Set)
	}
	return formatYAML(s)
}
