package findings

import (
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Findings (problems shown to operators) about apps. Each lists its code, severity, text and remedy; callers fill in the {placeholders}.
// newVariant appends to the text and replaces the remedy. "serves" is the app setting whose check selects a database's primary.
var (
	AppFailed = Kind{"app_failed", critical, "{app} on {nodes}: {why}",
		"see: meshnode logs {app}; fix it, then: meshnode reload {app}"}
	JobSkipped = Kind{"job_skipped", warning, "{app} has skipped its run of {time} on {nodes}: {why}",
		"give it a longer interval, or a shorter timeout; to end a run that hangs: meshnode reload {app}"}
	JobMissed = Kind{"job_missed", warning, "{app} was due at {time}, and has not run",
		"see: meshnode describe {app}; to run it now: meshnode reload {app}"}
	JobInterrupted = Kind{"job_interrupted", warning, "{app}: its run of {time} was interrupted, and is not repeated",
		"see how far it got: meshnode logs {app}; to run it again: meshnode reload {app}"}
	CrashLoop = Kind{"crash_loop", warning,
		"{app}: workers failed {times} times within {minutes} minutes, on {nodes}, and were started again; the last {why}",
		"see: meshnode logs {app}"}
	WorkerHung = Kind{"worker_hung", warning, "{app}/{worker} on {nodes} hangs for {time}: {why}",
		"connections go to other workers, if any; if it does not recover, see: meshnode logs {app}"}
	SecretUnreadable = Kind{"secret_unreadable", critical, "{app}: no worker can be started on {nodes}: {why}",
		"give the value again: meshnode start or apply; the servers must have one cluster key"}
	LogsLost = Kind{"logs_lost", warning,
		"the output of {app} on {nodes} is not stored ({lines} lines so far): {path}: {why}",
		"free disk space there; logging then resumes, and the log notes the gap"}
	LogsForbidden = LogsLost.newVariant("",
		"let the app's user write there, or name another file; meshnode logs has the lines all the same")
	SplitData = Kind{api.FindingSplitData, warning,
		"{app} runs on {servers}, but each server sees only its own files: {paths} (on {nodes})",
		"list them under scratch_paths if the app makes them again, use a database server or object storage, " +
			"or bring the app and its files to one server: meshnode data move {app}"}
	StrandedData = Kind{api.FindingStrandedData, warning, "{app} runs on {servers} without the files that it wrote on {nodes}: {paths}",
		"bring them together: meshnode data move {app}"}
	LocalData = Kind{"local_data", note, "{check}",
		"{remedy}"}

	KeepsState = Kind{"keeps_state", note, "{reason}", "{remedy}"}
	SplitState = Kind{"split_state", warning, "{reason}", "{remedy}"}

	NoLease = Kind{"no_lease", critical,
		"{app} does not run on {nodes}: no majority of the servers confirms that it runs nowhere else",
		"it starts automatically once a majority confirms that"}
	Unplaced = Kind{"unplaced", warning, "{app} runs nowhere: no server that is up fits {rule}",
		"it starts as soon as there is one; see: meshnode members"}
	PartlyPlaced = Kind{"unplaced", warning,
		"{app}: {placed} of {total} workers have a server; none that is up and free to take the rest fits {rule}",
		"they start as soon as there is one; see: meshnode members"}
	PinnedLost    = PinnedOffline.newVariant("", FilesMissing.Remedy)
	PinnedRemoved = PinnedOffline.newVariant("",
		"add that server again; if its data is lost or elsewhere, name another one: meshnode change {app} -only {app} -on-node NAME")
	AppDown = Kind{"app_down", critical, "{app} runs nowhere: {why}",
		"start its server again; or bring its data to another one, and then: meshnode change {app} -on-node NAME"}
	AppMoving      = AppDown.newVariant("", "it moves to another server within seconds, if a majority is up")
	AppUnreachable = Kind{"app_unreachable", critical, "{app} cannot be reached from {servers}, although it runs on {hosts}",
		"let the servers reach each other's peer port, by TCP and UDP; to see what one of them knows: meshnode explain {app} -node NAME"}
	ReplicaFailing = Kind{"replica_failing", warning, "{app} has no working replica on {nodes}: {why}",
		"see the program's log there, and start it; copy a replica that cannot catch up anew"}
	ReplicaAbsent = ReplicaFailing.newVariant("",
		"bring that server back, or name the servers that have an instance: meshnode change {app} -on-node NAME,NAME")
	FilesMissing = Kind{"files_missing", warning, "{app} lacks {files}",
		"take its files from their last hourly copy: meshnode data restore {app}; or go on with those it has: meshnode data forget {app}"}
	AppAwaitsFiles = Kind{"files_missing", critical, "{app} does not start without {files}",
		FilesMissing.Remedy}
	ServiceShadowed = Kind{"port_closed", critical,
		"the workers on {nodes} get no requests, because they would reach another program in place of {app}",
		"stop that program, and disable its service"}
	PinnedOffline = Kind{"pinned_away", critical,
		"{app} does not run on {nodes}, which is away, and is pinned there",
		"start that server again; if it is lost: meshnode force-leave {nodes}; to run it elsewhere without its files: " +
			"meshnode change {app} -only {app} -leave-files -on-node NAME"}

	DeployRefused = Kind{"deploy_refused", warning, "{event}",
		"see: meshnode events {app}"}
	RefusedReleaseServes = Kind{"refused_release_serves", warning,
		"{app} on {nodes}: release {refused}, which was refused, still serves there, because release {former} does not start " +
			"again: {why}",
		"it is tried again until it does; see: meshnode logs {app}"}
	refusedFiles = Kind{"refused_files", note,
		"{app}: the files of release {refused}, which was refused, are still on disk",
		"restore the previous files, or fix these, then: meshnode reload {app}"}
	RefusedFilesWait = refusedFiles.newVariant("; a worker that restarts will run them",
		refusedFiles.Remedy)
	RefusedFilesRun = refusedFiles.newVariant(
		" and in use: workers of release {former} have restarted with them",
		refusedFiles.Remedy)

	PortTaken = Kind{"port_closed", critical, "{app}: {address} is not open on {nodes}: {why}",
		"stop what holds it, or give the app another port"}
	PortForbidden = PortTaken.newVariant("",
		"run meshnode as root, or give its binary the capability: setcap cap_net_bind_service=+ep")
	portBypassed = Kind{"port_bypassed", note,
		"{app} listens on {address} by itself on {nodes}, past meshnode",
		""}
	PortIgnored = portBypassed.newVariant(", and ignores PORT: only one worker of it can run there",
		"have it listen on the port in PORT, and set mode: port, port: {port}")
	PortNotBalanced = portBypassed.newVariant(
		": its connections are not balanced, and a second worker may find the port taken",
		"if clients connect to it, have it listen on the port in PORT, and set mode: port, port: {port}")
	PortRelayed = portBypassed.newVariant(": it runs in mode port there, and sees clients as 127.0.0.1",
		"set mode: port, port: {port}; or keep NODE_OPTIONS for its Node.js, and stop and start it")
	NodeUnsupported = Kind{"node_unsupported", note,
		"{app} on {nodes}: {why}, which meshnode needs, so the app runs in mode port, and sees clients as 127.0.0.1",
		"upgrade meshnode, or install the previous Node.js; then run: meshnode reload {app}, or stop and start it if a port is in use"}
	ServiceExposed = Kind{"exposed", note, "{exposure}",
		"{remedy}"}
	OwnPortExposed = ServiceExposed.newVariant("", spec.CloseOwnPort)
	OwnPortTaken   = Kind{"port_bypassed", note, "{app}: own_port opens nothing, because another app owns {address}",
		"have it listen on another port"}
	OwnPortOpen = ServiceExposed.newVariant("",
		"close the ports of all sites: meshnode set own_ports=closed; own_port: true keeps one open")
	CallerRefused = Kind{"caller_refused", warning, "{app} has refused {subject} at its closed port on {nodes}",
		"if that project may bypass the site's guards: meshnode change {app} {flags}"}
	ProgramExposed = Kind{"exposed", note,
		"{app}: its program listens on all addresses of {nodes}, so port {port} is open to the network",
		"set the program's own bind address to 127.0.0.1"}
	AccessRulesBypassed = ProgramExposed.newVariant(", and clients there bypass {keys}", ProgramExposed.Remedy)

	NoWorkerHealthy = Kind{"check_failing", warning, "{app}: no worker is healthy, so all keep serving: {why}",
		"look at what the check depends on, such as a database; see: meshnode logs {app}"}
	WorkerUnhealthy = Kind{"check_failing", warning, "{app}/{worker} on {nodes} gets no connections: {why}",
		"it is replaced by itself if that lasts; see: meshnode logs {app}"}
	CheckLoginRefused = Kind{"check_failing", warning,
		"{app} on {nodes} will get no connections after its next restart: {why}",
		"give the check the new password: meshnode change {app} -secret-env NAME"}
	CheckUnanswered = Kind{"check_failing", warning,
		"{app} on {nodes} keeps its connections, and gets new ones while no other instance serves: {why}",
		"see whether the instance is full or overloaded, and whether the check can log in"}
	SentinelsSilent = CheckUnanswered.newVariant("",
		"start the Sentinels, or correct their addresses and name in serves; no failover can happen meanwhile")

	TwoPrimaries = Kind{"two_primaries", critical,
		"{app} has two primaries, and the one on {nodes} gets no connections: {why}",
		"make the wrong one a replica; to use the one on {nodes}, stop the other and run: meshnode reset {app}"}
	NoInstance = Kind{"no_instance_serves", critical, "{app}: no instance accepts connections ({reasons})",
		"start or promote an instance, or correct serves or connect"}
	NoSuccessor = NoInstance.newVariant("",
		"bring its successor back; to use the one on {node} again, which lacks the successor's writes: meshnode reset {app}")
	InstanceCutOff = NoInstance.newVariant("",
		"fix this server's network; check another server before you promote anything")
	ProgramDown   = NoInstance.newVariant("", "start the program, or correct connect")
	CheckNotFound = NoInstance.newVariant("",
		"correct serves: a URL begins with http://, and a command may need its full path; built in are postgres-primary, "+
			"redis-primary, redis-sentinel and mariadb-primary")
	NoSentinels = NoInstance.newVariant("",
		"start the Sentinels, or correct their addresses and name in serves, or their login (SENTINEL_USER, SENTINEL_AUTH)")
	CheckCannotQuery = NoInstance.newVariant("",
		"correct serves, connect, or the check's login ({variables}); meshnode rollback undoes a change")
	CheckWithoutPort = NoInstance.newVariant("",
		"start or promote an instance, or correct serves: the instance listens on $PORT (in a shell, use single quotes)")
)
