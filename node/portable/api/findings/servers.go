package findings

// Problems with servers and the cluster: code, severity, text, remedy. newVariant appends to the text and replaces the remedy.
var (
	NoCluster = Kind{"no_cluster", note, "this server is not part of a cluster yet",
		"see the node's own output for what it waits for"}
	NoMajority = Kind{"no_majority", critical, "{refusal}",
		"{remedy}"}
	MajorityAtRisk = Kind{"majority_at_risk", note,
		"if {who} is lost, nothing can be changed until it is back; traffic goes on, but apps with total: 1 may stop. A clean " +
			"shutdown has the same effect",
		"wait a moment: the other servers get votes as soon as they have the configuration"}
	TooFewServers = MajorityAtRisk.newVariant("",
		"add a third server; a small one that takes no workers is enough: meshnode -no-workers -join ...")
	TooFewServersUp = MajorityAtRisk.newVariant("",
		"start {down} again, or add another server; remove one that is gone for good with: meshnode force-leave")

	ServerFailed = Kind{"server_failed", critical, "{subject} ({address}) has failed",
		"start it again; its place and its configuration are kept{advice}"}
	ServerStillDown = Kind{"server_failed", critical, "{subject} ({address}) was stopped, and has not come back",
		ServerFailed.Remedy}
	ServerStopped = Kind{"server_stopped", note, "{subject} ({address}) is stopped",
		"start it again; this becomes critical after {minutes} minutes"}
	ServerSilent = Kind{"server_silent", warning,
		"{subject} does not answer: its workers and warnings are missing here",
		"it may be overloaded or hung; try again, or run there: meshnode status"}
	ServerShutOut = Kind{"server_shut_out", critical,
		"{subject} starts no apps: the other servers have a new cluster key, so they have removed it",
		"to admit it again, run on your laptop: meshnode server add LOGIN; if its cluster is lost instead: meshnode recover"}
	ServerGivenUp = Kind{"server_given_up", note, "{subject} ({address}) was given up",
		"empty its data folder before it is started again, or forget it: meshnode force-leave {subject}"}
	Drained = Kind{"drained", note, "{subject} is drained, and runs no workers{pinned}",
		"after the maintenance: meshnode drain -undo {subject}"}
	RebootNeeded = Kind{"reboot_needed", note, "{subject} needs a reboot: {why}", "meshnode server reboot {subject}"}
	PeerEjected  = Kind{"peer_ejected", warning,
		"{subject} sends no connections to {peer}, which did not answer ({times} in a row): next attempt in {time}",
		"if it lasts, look at {peer} and the network between the two"}
	ClockWrong = Kind{"clock", warning, "the clock of {node} is {offset}",
		"synchronize it (chronyd, systemd-timesyncd); traffic goes on, but times in logs are wrong, cron_restart " +
			"fires at the wrong time, and that server misjudges when operator certificates and join tokens expire"}
	ClocksApart = Kind{"clock", warning, "the clocks of {nodes} are up to {time} apart",
		ClockWrong.Remedy}

	MemoryLow = Kind{"memory_low", warning, "{subject} has only {size} MiB of memory left",
		"see which workers have grown: meshnode list; max_memory_restart replaces them before the kernel kills one"}
	DiskLow = Kind{"disk_low", warning, "the disk of {subject} has only {size} MiB left",
		"make room there; logs, releases and left/ in the data folder grow"}
	DiskFull = Kind{"disk_full", critical,
		"the disk of {subject} is full: {size} KB are left for {folder}",
		"free disk space there; the node recovers automatically"}
	DiskSlow = Kind{"disk_slow", warning,
		"the disk of {subject} is slow: a change of the configuration took {time} to write",
		"see what else writes there, or move -data-dir; until then another server leads"}
	DiskFailing = Kind{"disk_failing", critical,
		"the disk of {subject} fails, and it takes no part in changes of the configuration: {why}",
		"see the kernel's messages (dmesg) and replace the disk; traffic goes on, and the node recovers once the disk works"}
	ConfigurationBehind = Kind{"configuration_behind", warning, "{subject} does not follow the configuration: {why}",
		"use the same version of meshnode on all servers"}
	ConfigurationCorrupt = ConfigurationBehind.newVariant("",
		"see the kernel's messages (dmesg) and repair the disk, then start this server again; traffic goes on until then")
	AuditGap = Kind{"audit_gap", warning,
		"changes asked of {subject} are not in its audit log ({number} since its start): {why}",
		"make room on its disk, or repair its data folder"}

	FewDescriptors = Kind{"few_descriptors", note,
		"meshnode may have only {limit} files open on {subject}: no more than {connections} connections can cross it",
		"raise its limit and start it again: LimitNOFILE= in its systemd unit (systemctl edit meshnode), elsewhere ulimit -n; " +
			"or add a server"}
	DescriptorsLow = Kind{"descriptors", warning,
		"{subject} has {open} files open, and may have {limit}: connections are about to be refused",
		FewDescriptors.Remedy}
	DescriptorsShort = Kind{"descriptors", warning,
		"{subject} is short of descriptors: {times} connections were refused or had to wait, the last {time} ago; its limit is " +
			"{limit}",
		FewDescriptors.Remedy}
	RelaysShort = Kind{"descriptors", warning,
		"{subject} passes on as many connections as its limit of {limit} descriptors allows: {times} were refused, the last " +
			"{time} ago",
		FewDescriptors.Remedy}
	PortsShort = Kind{"descriptors", warning,
		"{subject} has no ports left to dial other servers or workers from: {times} connections were refused, had to wait or " +
			"were served elsewhere, the last {time} ago",
		"widen the range: sysctl net.ipv4.ip_local_port_range; reuse ports sooner: sysctl net.ipv4.tcp_tw_reuse=1; or" +
			" let this server have workers of its own"}

	SharedConflict = Kind{"shared_conflict", warning,
		"a shared path on {subject} had two versions; the replaced one is {path}",
		"take from it what you need, and remove it"}
	SharedVersions = Kind{"shared_versions", note,
		"replaced versions of shared paths are kept on {subject}, in {path}",
		"take from them what you need, and remove them"}
	LeftoversFull = Kind{"left_full", warning,
		"apps have left {size} MiB in previous releases on {subject}; above {limit} MiB the oldest files are removed",
		"take what you need from {folder} and empty it; list what is to stay in shared_paths"}
	LargeLogs = Kind{"large_logs", warning,
		"on {subject}, the logs and caches of {project} have grown to {size} MiB, most of it in {path}; each copy and snapshot has them",
		"let the app rotate its logs or print them, or list the path under scratch_paths in the app file"}

	DNSPortClosed = Kind{"dns", warning, "{subject} cannot answer DNS queries, so it gets no visitors: {why}",
		"free port 53 there, or let the other program listen on 127.0.0.1 only; the node needs CAP_NET_BIND_SERVICE"}
	DNSSilent = Kind{"dns", warning, "{subject} does not answer at {address}, port 53, so {nodes} send it no visitors",
		"check its public link, and open port 53 for UDP and TCP in its firewall (ufw allow 53) and in the provider's"}
	PlainRecords = Kind{"plain_records", note,
		"plain address records are the only way to {hosts}: a server that is off keeps its visitors, and their browsers wait for minutes",
		"{remedy}"}
	DNSNoAddress = Kind{"dns", warning, "{subject} knows no public IPv4 address of its own, so it gets no visitors",
		"behind NAT, add MESHNODE_TAG=ipv4=ADDRESS to /etc/meshnode/meshnode.env there, and restart the service; for IPv6 alone, ipv4=off"}

	floatingAddress = Kind{"address", warning, "the address {subject} ",
		""}
	AddressCannotMove = floatingAddress.newVariant("cannot move to {servers}: {why}", "{remedy}")
	AddressUnrouted   = floatingAddress.newVariant(
		"may not answer: {node} has no route to its network through {interface}",
		"add the length of its network: meshnode set address={subject}/LENGTH@{interface}")
	AddressUnserved = floatingAddress.newVariant(
		"stays on {node}, which reaches no worker of {apps}: no other server reaches more apps",
		"check these apps, and the network between the servers")
	AddressDuplicate = floatingAddress.newVariant("is on several servers: {servers}",
		"ARP must pass between the servers: turn off ARP suppression (EVPN); in a cloud, move the provider's address with a job")
	AddressShared = floatingAddress.newVariant("is on {node} and also on the machine {mac}",
		"remove it from that machine, or choose another address")
	AddressForeign = floatingAddress.newVariant("is held by the foreign machine {mac}",
		"remove it from that machine, and the cluster takes it; or choose another address")

	NotIsolated = Kind{"not_isolated", note,
		"apps can read the cluster key and each other's secrets on {nodes}",
		"give each project a user of its own; see: meshnode help isolate"}
	NodeOutOfSupport = Kind{"nodejs_out_of_support", note, "Node.js {subject} is out of support, and runs {apps}",
		"name a newer one in the project's .nvmrc, such as lts/*, and deploy; or upgrade the servers' Node.js if the app uses that"}
	OperatorExpiring = Kind{"operator_expiring", warning, "the certificate of the operator {subject} expires at {time}",
		"revoke it: meshnode operator revoke {subject}; then make a new one on a server: meshnode operator create {subject}"}
	NotifyFailing = Kind{"notify_failing", warning, "a notification from {subject} has not arrived: {why}",
		"check the webhook and that this server can reach it, then set it again: meshnode set notify=<url>"}
	NotifyTest = Kind{"test", note, "meshnode will send its alarms here",
		""}
)
