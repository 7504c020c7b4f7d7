package findings

// Problems with requests, sites and certificates: code, severity, text, remedy. newVariant appends to the text and replaces the remedy.
var (
	Slow = Kind{"slow", warning,
		"{app} is slow{where}: {percent} % of its requests take {time}, and {usual}",
		"the cause is not clear; see what has changed: meshnode events; and: meshnode logs {app}"}
	SlowDependency = Slow.newVariant("; its workers wait for {address}",
		"look there first, at its load and at what the app asks of it; more workers would not help")
	SlowCPU = Slow.newVariant("; its workers are CPU-bound",
		"if a deploy has caused it: meshnode rollback {app}; else add workers where cores are free, or a server")
	SlowQueue = Slow.newVariant("; requests wait for a free worker",
		"raise max_connections if the workers have CPU left, else: meshnode scale {app} +1")
	SlowClients = Slow.newVariant("; its clients send or read slowly",
		"look at the server's network, and at the size of the responses")
	SlowNeighbours = Slow.newVariant("; other programs use the CPU of {node}",
		"find them there with top, and stop or limit them; meshnode list shows whether it is another app")
	// AwaitsDependency is a clue, because an app can wait for a dependency while too few of its requests are slow for a finding.
	AwaitsDependency = Kind{clueCode, note, "the app's workers wait for {address}", SlowDependency.Remedy}

	Failing = Kind{"failing", warning,
		"{app} fails{where}: {percent} % of its requests get a 5xx status",
		"see: meshnode logs {app}"}
	FailingInNode = Failing.newVariant(", mostly from meshnode, with the cause {cause}",
		"see: meshnode describe {app}; the manual's page Troubleshooting explains each cause")
	FailingRoutes = Failing.newVariant(", most of them at {routes}",
		"see what the app has printed: meshnode routes {app} {route}")
	RouteFailing = Kind{"route_failing", warning,
		"{app}: {subject} has failed {count} times in a row, last with status {status}",
		"see what the app has printed: meshnode routes {app} {subject}"}
	ReleaseWorse = Kind{"release_worse", warning,
		"{app} fails more often since release {release}: {count} of {requests} requests{where}, and {failed} of {former} before",
		"to go back: meshnode rollback {app}; see: meshnode routes {app}"}

	Overloaded = Kind{"overloaded", warning,
		"{app} on {nodes} has turned away {count} connections or requests lately: more come than its workers serve",
		"start more workers (meshnode scale {app} +1) or another server; see: meshnode explain {app}{advice}"}
	OverloadedLimited = Overloaded.newVariant("",
		"it keeps state, so more workers would split its data; see what holds it back: meshnode doctor; and: meshnode routes {app}")
	confined      = Kind{"confined", warning, "{app}: {subject} ", ""}
	ConfinedCrash = confined.newVariant("crashes its worker, so {action}; the last worker {why}",
		"see the stack trace: meshnode logs {app} -node {node} -worker {worker} -since {from} -until {to}")
	ConfinedBlock = confined.newVariant("blocks the event loop of its worker, so {action}",
		"look in that route for an endless loop or a slow regular expression; see: meshnode routes {app}")
	ConfinedFlood = confined.newVariant("asks for more time than all workers have, so {action}",
		"make that route cheaper, give it a rate_limit, or add servers; see: meshnode routes {app}")
	ConfinedCrowd = confined.newVariant("makes other requests wait inside the workers, so {action}",
		"look at what it holds for long, such as database connections; see: meshnode routes {app}")
	Abandoned = Kind{"abandoned", warning,
		"{app}: clients gave up {count} of the last {requests} requests to {routes} before the response",
		"see how long they take: meshnode routes {app}"}
	Suspect = Kind{"suspect", warning,
		"{worker} on {subject} fails more requests than the other workers, and gets almost none until it recovers",
		"see: meshnode logs {app}; meshnode explain {app}"}
	unreachable = Kind{"worker_unreachable", warning, "clients of the site do not reach {worker} on {nodes}: ",
		""}
	WorkerWithoutPort = unreachable.newVariant(
		"it listens on no port (but perhaps on a Unix socket, or on any free port)",
		"have the program listen on a fixed port, such as that in its variable PORT")
	WorkerSpeaksTLS = unreachable.newVariant("it speaks TLS itself",
		"have the program speak plain HTTP, as behind any proxy; or let it handle TLS with tls: passthrough")

	RedirectLoop = Kind{"redirect_loop", warning,
		"{app} redirects visitors in a circle: a proxy at {subject} takes their HTTPS, and connects by plain HTTP",
		"have your CDN connect by HTTPS (at Cloudflare: Full), or list its networks in trusted_proxies (the flag -trusted-proxy)"}

	SitePortClosed = Kind{"port_closed", critical, "{subject} does not serve any site at port {port}: {why}",
		"move the sites to another port, as in: meshnode set {setting}=8080"}
	SitePortOfApp = SitePortClosed.newVariant("",
		"give {holder} another port, or hosts if it has none; or move the sites: meshnode set {setting}=8080")
	SitePortForbidden = SitePortClosed.newVariant("",
		"let the node open it: have systemd run it (meshnode startup), or give its binary the capability (setcap "+
			"cap_net_bind_service=+ep {program}), or: sysctl net.ipv4.ip_unprivileged_port_start=80")
	SitePortTaken = SitePortClosed.newVariant("",
		"end the program that listens there (ss -ltnp sport = :{port}), or move the sites to another port, as in: meshnode set "+
			"{setting}=8080")

	CertificateMissing = Kind{"certificate_missing", warning, "{subject} has no certificate: {why}",
		"see: meshnode cert list"}
	CertificateExpiring = Kind{"certificate_expiring", warning, "the certificate of {subject} expires at {time}",
		"it is renewed by itself as long as an app names the host"}
	RenewalFailing = CertificateExpiring.newVariant("", "{why}")
	ImportExpiring = CertificateExpiring.newVariant("", "import another: meshnode cert import")
	NotRenewable   = CertificateExpiring.newVariant("",
		"the current CA does not issue certificates for such a name, see meshnode set; import one: meshnode cert import")
	DNSHookMissing = Kind{"dns_hook", warning, "{subject} cannot run {program} (acme_dns): {why}",
		"install the program on every server, executable for the node's user"}
)
