package appfile

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"

	"golang.org/x/net/idna"

	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

// webOptions say which requests are the app's, and how they come.
func webOptions(c *appConfig) []Option {
	w := &c.app.Web
	modes := []spec.TLSMode{spec.TLSAuto, spec.TLSManual, spec.TLSOff, spec.TLSPassthrough}
	kinds := []spec.Sticky{spec.StickyNone, spec.StickyAddress, spec.StickyCookie}
	lower := strings.ToLower
	return []Option{
		{Keys: "hosts", Flags: "host", Usage: "`name` host name to serve, like shop.example.com or *.example.com; " +
			"it is added to those that the app has, and NAME- removes one",
			Text: "the site's host names, like `shop.example.com` or `*.example.com`: every server serves them, and balances each request",
			set: setter{key: bindKey(hostsOf, &w.Hosts),
				flag: bindRepeated(parseHostFlag, &w.Hosts)}},
		{Keys: "paths", Flags: "path", Usage: "`path` path prefix to route to the app, like /api; repeatable (default all)",
			Text: "the app's path prefixes (default all): `/api` and all below it, `/api*` for any suffix, " +
				"`=/api` for exactly that path; the longest match wins",
			set: setter{key: bindKey(pathsOf, &w.Paths),
				flag: bindRepeated(func(word string) ([]string, error) { return eachOf([]string{word}, webPath) }, &w.Paths)}},
		{Keys: "protocol", Flags: "protocol",
			Usage: "`http|grpc|tcp` http balances each request, grpc each call, tcp each connection (default http with -host, else tcp)",
			set: ownWord("protocol", bindWith(oneOf([]string{spec.ProtocolHTTP, spec.ProtocolGRPC, spec.ProtocolTCP}, lower),
				enumParser([]string{spec.ProtocolHTTP, spec.ProtocolGRPC, spec.ProtocolTCP}, lower), &w.Protocol))},
		{Keys: "tls", Flags: "tls", Usage: "`mode` certificate source: auto (the cluster gets one), manual (see: meshnode cert), " +
			"passthrough (the app handles TLS) or off (default auto)",
			set: ownWord("tls", bindWith(oneOf(modes, lower), enumParser(modes, lower), &w.TLS))},
		{Keys: "own_port", Flags: "no-own-port", Usage: "close the app's own ports to other machines; clients must use its hosts",
			Text: "whether other machines reach a site's own ports (default true with `port`, else by the setting `own_ports`)",
			set:  bindOwnPort(w)},
		{Flags: "own-port", Usage: "open the app's own ports to other machines; their clients bypass its rules",
			Text: "the same as `own_port: true`",
			set:  setter{flag: bindExclusive(&w.OwnPortOpen, &w.OwnPortClosed)}},
		{Keys: "callers", Flags: "caller", Usage: "`project` let this other project connect to the site's closed port; repeatable, or all",
			Text: "the other projects that may connect to a site's closed port, or `all`",
			set:  bindList(parseItem, &w.Callers)},
		{Keys: "sticky", Flags: "sticky", Usage: "`what` sticky sessions: none, address or cookie (default none)",
			set: ownWord("sticky", bindWith(oneOf(kinds, lower), enumParser(kinds, lower), &w.Sticky))},
		{Keys: "root", Flags: "root", Path: true, Usage: "`folder` serve static files from this folder; other requests go to the app",
			set: ownWord("root", bindString(&c.run.root))},
		{Keys: "spa", Flags: "spa", Usage: "for static sites: serve index.html for unknown paths, as single-page apps need",
			set: ownWord("spa", bindBool(&c.run.spa))},
		{Keys: "max_body", Flags: "max-body", Usage: "`size` maximum request body size, like 10M (default no limit)",
			Text: "maximum request body size, like `10M` (default no limit)",
			set:  ownWord("max_body", bindValue(sizeOf, &w.MaxBody))},
		{Keys: "access_log", Flags: "access-log", Usage: "log every request; see: meshnode logs -access",
			set: ownWord("access_log", bindBool(&w.AccessLog))},
		{Keys: "rate_limit", Flags: "rate-limit", Usage: "`rate` request limit per client on each server, like 100/m (default no limit)",
			Text: "request limit per client on each server, like `100/m` or `50/10s` (default no limit)",
			set:  ownWord("rate_limit", bindValue(rateOf, &w.RateLimit))},
		{Keys: "compress", Flags: "compress", Usage: "compress text responses", set: ownWord("compress", bindBool(&w.Compress))},
		{Keys: "cache", Flags: "cache", Usage: "answer from memory with the responses that have s-maxage",
			set: ownWord("cache", bindBool(&w.Cache))},
		{Keys: "maintenance_page", Flags: "maintenance-page", Path: true,
			Usage: "`file` file to serve while the app is stopped or has no worker",
			set:   ownWord("maintenance_page", bindString(&w.MaintenancePage))},
		{Keys: "response_timeout", Flags: "response-timeout",
			Usage: "`time` how long to wait for a response to begin (default 2m, 0 for no limit)",
			set:   ownWord("response_timeout", bindValue(orNever, &w.ResponseTimeout))},
		{Keys: "client_ca", Flags: "client-ca", Path: true, Usage: "`file` require client certificates signed by a CA in this file",
			set: ownWord("client_ca", bindString(&c.run.clientCA))},
	}
}

// ownWord is for a key that has nothing to do with PM2, and that some of its files have with another meaning: there it is passed over like other unknown ones.
func ownWord(name string, s setter) setter {
	set := s.key
	s.key = func(d *draft, v value) error {
		err := set(d, v)
		if err != nil && d.pm2 {
			if name == "client_ca" || name == "rate_limit" || name == "max_body" {
				d.run.securityKeyErr = fmt.Errorf("%s: %w", name, err)
			}
			d.file.ignore(name)
			return nil
		}
		return err
	}
	return s
}

func sizeOf(v value) (int64, error) {
	n, err := v.bytes()
	return int64(n), err // which is at most 1<<60
}

func hostsOf(v value) ([]string, error) {
	words, err := v.texts()
	if err != nil {
		return nil, err
	}
	return eachOf(words, hostOf)
}

func pathsOf(v value) ([]string, error) {
	words, err := v.texts()
	if err != nil {
		return nil, err
	}
	return eachOf(words, webPath)
}

func eachOf(words []string, read func(string) (string, error)) ([]string, error) {
	out := []string{}
	for _, w := range words {
		got, err := read(w)
		if err != nil {
			return nil, err
		}
		out = append(out, got)
	}
	return out, nil
}

// ParseHost returns a host that a person has typed as browsers send it.
func ParseHost(word string) (string, error) { return hostOf(word) }

// hostOf is a host as browsers send it: in lower case, and other scripts in ASCII.
func hostOf(word string) (string, error) {
	word = strings.TrimSpace(word)
	if before, after, ok := strings.Cut(word, "://"); ok && (before == "http" || before == "https") {
		return "", fmt.Errorf("%q: use only the host name, like %s", clip(word), clip(strings.TrimRight(after, "/")))
	}
	name, wild := strings.CutPrefix(strings.TrimSuffix(word, "."), "*.")
	ascii, err := idna.Lookup.ToASCII(name)
	if err != nil || ascii == "" {
		if ascii = strings.ToLower(name); strings.IndexFunc(name, func(r rune) bool { return r > 127 }) >= 0 || ascii == "" { // _ is none of its letters
			return "", fmt.Errorf("%q is not a valid host name, like shop.example.com", clip(word))
		}
	}
	if wild {
		ascii = "*." + ascii
	}
	return ascii, nil
}

// webPath is the beginning of a path: /api and /api/* with all below it, /api* for all that begins with these letters, and =/api for that path alone.
func webPath(word string) (string, error) {
	p := strings.TrimSpace(word)
	if below, ok := strings.CutSuffix(p, "/*"); ok {
		p = below + "/"
	}
	if p != "/" {
		p = strings.TrimSuffix(p, "/")
	}
	if !strings.HasPrefix(strings.TrimPrefix(p, "="), "/") {
		return "", fmt.Errorf("%q: a path must begin with /", clip(word))
	}
	return p, nil
}

// rateOf reads a number of requests and a time, as in 100/m.
func rateOf(v value) (spec.Rate, error) {
	word, err := v.scalar()
	if err != nil {
		return spec.Rate{}, err
	}
	number, period, _ := strings.Cut(strings.ReplaceAll(word, " ", ""), "/")
	if period != "" && (period[0] < '0' || period[0] > '9') {
		period = "1" + strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(period, "ec"), "in"), "our") // sec, min and hour
	}
	n, err := strconv.Atoi(strings.TrimSuffix(number, "r")) // as NGINX has it
	seconds, serr := parseSeconds(period)
	if err != nil ||
		serr != nil ||
		n < 1 ||
		seconds == 0 {
		return spec.Rate{}, fmt.Errorf("%q is not a valid rate, like 100/m or 50/10s", clip(word))
	}
	return spec.Rate{Requests: n, Seconds: seconds}, nil
}

// readOwn reads a file that the app's user may have replaced by a link or a pipe.
func readOwn(path string) ([]byte, error) {
	f, err := rights.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxBytes))
}

// site settles what is said of an app's requests. Files start at dir.
func (c *appConfig) site(dir string) (dropped []string, err error) {
	w := &c.app.Web
	if c.run.staticOnly {
		if _, _, err := spec.ReadBasicAuth(c.app.Variable); err != nil {
			return nil, err
		}
	}
	if c.pm2 && !w.IsHTTP() { // in files for PM2 such keys have another meaning, or none
		theirs := spec.Web{MaxBody: w.MaxBody, Edge: w.Edge}
		if theirs.ClientCA = c.run.clientCA; !c.run.staticOnly {
			theirs.Root = c.run.root
		}
		w.MaxBody, w.Edge = 0, spec.Edge{}
		return theirs.HTTPOnlyKeys(), nil
	}
	if c.run.securityKeyErr != nil { // the site would run without it
		return nil, c.run.securityKeyErr
	}
	if c.run.root != "" && (w.IsHTTP() || !c.run.staticOnly) {
		w.Root = c.absPath(dir, c.run.root)
	}
	if w.MaintenancePage != "" {
		w.MaintenancePage = c.absPath(dir, w.MaintenancePage)
	}
	if err := errors.Join(c.resolveRuleFiles(w, dir), resolveAssetFolders(c, dir)); err != nil {
		return nil, err
	}
	if c.run.clientCA != "" {
		text, err := readOwn(c.absPath(dir, c.run.clientCA))
		if err != nil {
			return nil, fmt.Errorf("client_ca: %w", err)
		}
		if w.ClientCA = string(text); strings.TrimSpace(w.ClientCA) == "" { // which would let everybody in
			return nil, errors.New("client_ca: the file is empty, and holds no certificate")
		}
	}
	return nil, nil
}

// bindOwnPort records true as well as false, because a site that says neither follows its cluster.
func bindOwnPort(w *spec.Web) setter {
	return setter{flag: bindExclusive(&w.OwnPortClosed, &w.OwnPortOpen), key: func(_ *draft, v value) error {
		isOpen, err := v.flag()
		w.OwnPortOpen, w.OwnPortClosed = isOpen, !isOpen
		return err
	}}
}

// bindExclusive declares a flag that sets field, and then clears its opposite.
func bindExclusive(field, opposite *bool) func(set *flag.FlagSet, name, usage string) {
	return func(set *flag.FlagSet, name, usage string) {
		set.BoolFunc(name, usage, func(text string) error {
			isOn, err := strconv.ParseBool(text)
			if err != nil {
				return errors.New("give true or false")
			}

			*field = isOn
			*opposite = *opposite && !isOn
			return nil
		})
	}
}
