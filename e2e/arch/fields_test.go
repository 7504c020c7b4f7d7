package arch

// usualFields describe fields whose comment in the source says nothing that their name does not: by type and key, else by key.
var usualFields = map[string]string{
	"node": "name of the server", "app": "name of the app", "worker": "number of the worker", "release": "number of the release", "namespace": "group that the app belongs to",
	"time": "when it happened", "since": "when it began", "created": "when it was made", "expires": "when it expires",
	"restarts":       "how often workers were started again, apart from jobs",
	"uptime_seconds": "time since the start", "policy": "how connections are spread", "index": "number of the configuration's last change", "bytes": "size of the files",
	"reason": "why, in one line", "why": "why, in one line", "error": "why it failed; empty if it did not", "id": "identity of the server", "file": "path of the file", "deny": "addresses and networks that are refused",
	"request_headers": "changes to request headers, like `headers`", "connections": "connections that are open now", "cluster": "identity of the cluster", "addr": "address and port",
	"name": "its name", "zone": "failure zone of the server", "tags": "tags of the server", "cores": "CPU cores that the server uses",
	"version":       "version of meshnode that runs there",
	"applied_index": "number of the last change that the server has applied", "serial": "serial number of the certificate", "role": "role of the operator", "expired": "the certificate has expired",
	"in_use": "commands use it now", "context": "name of the kept certificate", "addresses": "servers that are asked",
	"status": "state of the app in the cluster", "warnings": "what needs attention",
	"action": "`create`, `change`, `delete` or `none`", "workers_replaced": "workers are replaced", "changes": "options that would change", "key": "name of the option",
	"from": "value before", "to": "value after", "state": "how it stands", "command": "command line of the workers", "rollout": "how far it is, while it reaches one server after the other",
	"refusal": "why the release was refused", "refused": "why the release was refused", "apps": "apps in it", "settings": "settings of the cluster, by name", "outcome": "`done`, `unchanged`, `open`, `held`, `rolled-back`, `refused` or `failed`",
	"nodes": "state on each server", "restart": "when workers are started again", "health": "how workers are checked", "logs": "how output is kept", "balance": "how connections are spread",
	"clients": "client addresses and limits", "web": "hosts, paths and rules of the site", "placement": "which servers run it", "bundle": "files that it was deployed with", "caller": "user that asked for it",
	"args": "arguments of the request", "progress": "how far the server is with the release", "workers": "workers on that server", "learned": "the program has opened it by itself",
	"what": "what is wrong", "remedy": "what to do", "client": "address of the client", "median_seconds": "usual time of a connection, of all servers", "hop_seconds": "time of the hop to another server",
	"margin_seconds": "what another server must gain", "zone_margin_seconds": "what a server in another zone must gain beyond that", "waiting": "connections in the queue", "considered": "servers that were compared",
	"pid": "process ID", "seconds": "for how long", "exec_mode": "`cluster_mode` or `fork_mode`", "restart_time": "how often it was started again", "NODE_APP_INSTANCE": "number of the worker, from 0",
	"by": "user that deployed it", "files": "number of files", "listen": "client addresses", "stopped": "the app is stopped", "group": "group that the workers run as", "ignore_watch": "files whose change does not count",
	"timeout_seconds": "time that a response may take", "rise": "consecutive passes that make a worker healthy again",
	"keep": "older files that are kept", "cap_bytes": "size of all files of the app on a server",
	"err": "further file for standard error", "both": "further file for both streams", "zone_margin": "what a server in another zone must gain beyond `margin`", "locations": "rules for parts of the site, by the beginning of the path",
	"here": "it is the server that decided", "compared": "it was among the servers that were compared", "other_zone": "it is in another zone", "long": "long-lived connections",
	"service_seconds": "usual time of a connection there", "report_age_seconds": "age of the server's last report", "ready": "all files are there", "done_bytes": "size of the files that are there",
	"pm2_env": "more fields that PM2 has", "monit": "CPU and memory", "left": "servers that have left", "wanted": "workers that should run",
	"Trusted.by": "`key`, `code` or `token`", "Operator.name": "name of the operator", "Pm2Env.name": "name of the app", "Release.state": "`serving`, `stopped`, `former` or `refused`",
}

// usual is the description of a field without a comment.
func usual(in, key string) string {
	if text, ok := usualFields[in+"."+key]; ok {
		return text
	}
	return usualFields[key]
}
