package appfile

import (
	"flag"
	"fmt"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// clientOptions say where clients connect, and how they come.
func clientOptions(c *appConfig) []Option {
	return []Option{
		{Keys: "listen", Flags: "port",
			Text: "addresses that clients connect to, for a program other than Node.js: `8080`, `8125/udp`, `\"10.0.0.1:80\"`, " +
				"`{ address: 8081, proxy_protocol: true }`, or a list",
			set: setter{key: setListen}},
		{Keys: "proxy_protocol", Flags: "proxy-protocol", Usage: "read the client's address from a PROXY protocol header (v1 or v2)",
			set: bindBool(&c.proxied)},
		{Keys: "trusted_proxies", Flags: "trusted-proxy",
			Usage: "`network` accept PROXY headers only from this network, like 10.0.0.0/8; repeatable",
			Text:  "networks, like `10.0.0.0/8`, trusted to send PROXY protocol headers and `X-Forwarded-For`; `proxy_protocol` needs them",
			set:   bindList(parseItem, &c.app.Clients.TrustedProxies)},
		{Keys: "send_proxy", Flags: "send-proxy",
			Usage: "`version` send non-Node.js workers the client's address in a PROXY protocol header: v1 or v2",
			set:   bindWith(sendProxy, readSendProxy, &c.app.Process.SendProxy)},
	}
}

func sendProxy(v value) (string, error) {
	word, err := v.scalar()
	if err != nil || v.kind == boolean && word == "false" {
		return "", err
	}
	version, err := readSendProxy(word)
	if err != nil {
		err = fmt.Errorf("%q: use one of %s, %s", clip(strings.TrimPrefix(strings.ToLower(word), "v")), spec.SendProxyV1, spec.SendProxyV2)
	}
	return version, err
}

// readSendProxy reads the version of a header, with or without its letter.
func readSendProxy(word string) (string, error) {
	switch v := "v" + strings.TrimPrefix(strings.ToLower(word), "v"); v {
	case spec.SendProxyV1, spec.SendProxyV2:
		return v, nil
	}
	return "", fmt.Errorf("%q: use v1 or v2", word)
}

// balanceOptions say how connections are spread over the workers.
func balanceOptions(c *appConfig) []Option {
	b := &c.app.Balance
	policies := []spec.Policy{spec.PolicyLeastLoad, spec.PolicyRoundRobin, spec.PolicyLeastConnections, spec.PolicyRandom, spec.PolicyHash}
	underscored := func(word string) string { return strings.ReplaceAll(strings.ToLower(word), "-", "_") }
	return []Option{
		{Keys: "policy", Flags: "policy",
			Usage: "`policy` balancing policy: least_load, round_robin, least_connections, random or hash (default least_load)",
			set:   bindWith(oneOf(policies, toSnakeCase), enumParser(policies, underscored), &b.Policy)},
		{Keys: "concurrency", Flags: "concurrency",
			Usage: "`n` connections or requests that a worker serves at once, like its thread count (default 1: an event loop)",
			set:   bindCount(&b.Concurrency)},
		{Keys: "max_connections", Flags: "max-connections", Usage: "`n` maximum connections per worker; the rest wait (default no limit)",
			set: bindCount(&b.MaxConnections)},
		{Keys: "soft_limit", Flags: "soft-limit",
			Usage: "`n` prefer other workers once one has this many connections (default -concurrency, else none)",
			set:   bindCount(&b.SoftLimit)},
		{Keys: "queue", Flags: "queue", Usage: "`n` connections a server queues while all workers are full (default 16384, 0 for none)",
			set: bindWith(countOrNone, parseCountOrNone, &b.Queue)},
		{Keys: "queue_timeout", Flags: "queue-timeout",
			Usage: "`time` how long a queued connection waits before it is refused (default 5s; 1m for requests in a burst)",
			set:   bindSeconds(&b.QueueTimeout)},
		{Keys: "retry", Flags: "no-retry", Usage: "never retry a request on another worker if the first may have read it",
			Text: "`false`: never retry a request on another worker if the first may have read it (default true)",
			set:  bindNegated(&b.NoRetry)},
		{Keys: "confine", Flags: "no-confine", Usage: "let requests that harm others use every worker",
			Text: "`false`: let requests that harm others use every worker (default true)",
			set:  bindNegated(&b.NoConfine)},
		{Keys: "move_streams", Flags: "move-streams",
			Usage: "relieve a worker that its WebSockets or event streams overload: some reconnect elsewhere (default on)",
			set:   bindMoveStreams(&b.MoveStreams)},
		{Keys: "slow_start", Flags: "slow-start", Usage: "`time` ramp up a new worker's traffic over this time (default off)",
			set: bindSeconds(&b.SlowStart)},
		{Keys: "draws", Text: "with `least_load`: how many other servers to compare (default 2)", set: bindCount(&b.Draws)},
		{Keys: "margin", Text: "time that forwarding to another server must save, in median service times (default 0.25)",
			set: bindValue(times, &b.Margin)},
		{Keys: "zone_margin", Text: "extra `margin` for forwarding to another zone (default 1)", set: bindValue(times, &b.ZoneMargin)},
	}
}

// limitOptions bound what a worker uses, and how many clients there are.
func limitOptions(c *appConfig) []Option {
	l := &c.app.Process.Limits
	whole := func(v value) (uint64, error) {
		n, err := v.count()
		return uint64(n), err
	}
	return []Option{
		{Keys: "memory", Text: "memory per worker, including its child processes, like `300M`", set: bindValue(value.bytes, &l.Memory)},
		{Keys: "cpu", Text: "CPU cores per worker, like `0.5`", set: bindValue(cores, &l.CPU)},
		{Keys: "tasks", Text: "processes and threads per worker", set: bindValue(whole, &l.Tasks)},
		{Keys: "open_files", Text: "open files per process", set: bindValue(whole, &l.OpenFiles)},
		{Keys: "connections", Flags: "limit-connections", Usage: "`n` maximum open client connections per server (default no limit)",
			set: bindCount(&c.app.Clients.Connections)},
		{Keys: "connections_per_client", Flags: "limit-per-client",
			Usage: "`n` maximum open connections per server from one client address (default no limit)",
			set:   bindCount(&c.app.Clients.PerClient)},
	}
}

// setListen reads client addresses: texts, or objects that say more of an address.
func setListen(d *draft, v value) error {
	all := v.list
	if v.kind != list {
		all = []value{v}
	}
	d.app.Listen = []string{}
	for _, e := range all {
		l := listen{}
		if e.kind != object {
			word, err := e.scalar()
			if err != nil {
				return fmt.Errorf("an address must be a string or an object with an address key, not %s", e.kind)
			}
			l.address = word
		} else if err := l.read(e); err != nil {
			return err
		}
		addr := address(l.address)
		if err := spec.ValidateListen(addr); err != nil {
			return err
		}
		d.app.Listen = append(d.app.Listen, addr)
		if p := &d.app.Clients.ProxyProtocol; l.proxied && !slices.Contains(*p, spec.AllAddresses) {
			*p = append(*p, addr)
		}
	}
	return nil
}

// listen is what an entry of listen says.
type listen struct {
	address string
	proxied bool
}

func (l *listen) read(v value) error {
	for _, e := range v.keys {
		var err error
		switch toSnakeCase(e.key) {
		case "address":
			l.address, err = e.value.scalar()
		case "proxy_protocol":
			l.proxied, err = e.value.flag()
		default:
			err = unknownKeyError(e.key, []Option{{Keys: "address"}, {Keys: "proxy_protocol"}})
		}
		if err != nil {
			return fmt.Errorf("%s: %w", clip(e.key), err)
		}
	}
	return nil
}

// bindMoveStreams records true as well as false, because an app that says neither has the default of its project.
func bindMoveStreams(field *string) setter {
	parse := func(v value) (string, error) {
		isOn, err := v.flag()
		if isOn {
			return spec.MoveStreamsOn, err
		}
		return spec.MoveStreamsOff, err
	}
	return setter{key: bindKey(parse, field), flag: func(set *flag.FlagSet, name, usage string) {
		set.BoolFunc(name, usage, func(arg string) (err error) {
			*field, err = parse(value{kind: text, word: arg})
			return err
		})
	}}
}
