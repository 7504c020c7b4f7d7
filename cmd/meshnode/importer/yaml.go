package importer

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"meshnode/store/spec"
)

func formatAppFile(sourcePath string, apps []app, unenforced []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Apps for meshnode, from %s. Fill in each empty script, then run: meshnode validate meshnode.yaml\n",
		toPrintable(sourcePath))
	b.WriteString("# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.\n")
	for _, restriction := range unenforced {
		fmt.Fprintf(&b, "# Open to everybody until you replace the restriction at %s.\n", restriction)
	}
	b.WriteString("apps:\n")
	for _, a := range apps {
		a.writeYAML(&b)
	}
	return b.String()
}

func (a app) writeYAML(b *strings.Builder) {
	line := func(format string, args ...any) { fmt.Fprintf(b, "    "+format+"\n", args...) }
	fmt.Fprintf(b, "  - name: %s\n", quoteYAML(a.name))
	isStatic := a.backend.isFilesOnly() && !a.backend.hasScripts // hasScripts: PHP files, which need a program
	if isStatic {
		line("root: %s", quoteYAML(a.backend.root))
		if a.backend.spa {
			line("spa: true")
		}
	} else {
		env := fmt.Sprintf("env: { PORT: %d }", a.port)
		if a.portNote != "" {
			env += " # " + a.portNote
		}
		line("script: # %s", a.commandHint())
		line("%s", env)
		if !a.backend.hasScripts && a.backend.root != "" {
			line("root: %s # static files are tried before the app", quoteYAML(a.backend.root))
		}
	}
	if n := a.countInstances(); n > 1 {
		line("instances: %d", n)
	}
	a.writeRouting(line)
	if a.backend.sticky != "" {
		line("sticky: %s", a.backend.sticky)
	}
	if a.backend.hasScripts {
		line("mode: port")
	}
	if a.backend.healthPath != "" {
		line("health: { path: %s }", quoteYAML(a.backend.healthPath))
	}
}

func (a app) writeRouting(line func(string, ...any)) {
	paths := a.paths
	if len(a.hosts) > 0 {
		line("hosts: %s", formatList(a.hosts))
	} else if len(paths) == 0 {
		paths = []string{"/"} // catch-all for hosts that no other app serves
	}
	if len(paths) > 0 {
		line("paths: %s", formatList(paths))
	}
	if a.isInContainer() &&
		slices.ContainsFunc(a.keys, func(e entry) bool { return e.key == "allow" || e.key == "deny" || e.key == "basic_auth" }) {
		line("protocol: http # also applies the access rules to the app's own port, which the container kept private")
	}
	switch {
	case a.tls == spec.TLSOff && len(a.hosts) > 0:
		line("tls: off # plain HTTP, as before; without this line the cluster gets a certificate")
	case a.tls == spec.TLSManual:
		line("tls: manual")
	}
	for _, e := range a.keys {
		line("%s", e.formatYAML())
	}
	if len(a.redirects) > 0 {
		line("redirects:")
		for _, rd := range a.redirects {
			to := quoteYAML(rd.to)
			if rd.code != "301" {
				to = fmt.Sprintf("{ to: %s, code: %s }", to, rd.code)
			}
			line("  %s: %s", quoteYAML(rd.host+rd.from), to)
		}
	}
	if len(a.locations) == 0 {
		return
	}
	line("locations:")
	for _, loc := range a.locations {
		words, comment := make([]string, len(loc.keys)), ""
		for i, e := range loc.keys {
			words[i] = e.key + ": " + e.value
			if e.comment != "" {
				comment = " # " + e.comment
			}
		}
		line("  %s: %s%s", quoteYAML(loc.path), strings.Replace("{ "+strings.Join(words, ", ")+" }", "{  }", "{}", 1), comment)
	}
}

// isInContainer reports whether the program's host looks like a container name, in which case only the old proxy could reach it.
func (a app) isInContainer() bool {
	return !a.backend.isFilesOnly() && hostOf(a.backend.addrs[0]) != "" && !strings.ContainsAny(hostOf(a.backend.addrs[0]), ".:")
}

func (e entry) formatYAML() string {
	if e.comment != "" {
		return e.key + ": " + e.value + " # " + e.comment
	}
	return e.key + ": " + e.value
}

// countInstances returns the largest number of backend addresses on any one server, capped at spec.MaxWorkers.
func (a app) countInstances() int {
	hosts := map[string]int{}
	n := 0
	for _, addr := range a.backend.addrs {
		host := hostOf(addr)
		if !strings.ContainsAny(host, ".:") { // containers count as one server
			host = ""
		}
		hosts[host]++
		n = max(n, hosts[host])
	}
	return min(n, spec.MaxWorkers)
}

// commandHint describes the command that the user must fill in.
func (a app) commandHint() string {
	const example = ", like server.js or npm start"
	if a.backend.hasScripts {
		return "the program that runs the scripts in " + toPrintable(a.backend.root) + ", like php -S 127.0.0.1:$PORT -t " +
			quoteShellArg(a.backend.root)
	}
	addr := a.backend.addrs[0]
	if socket, ok := strings.CutPrefix(addr, "unix:"); ok {
		return "the command of the program behind " + toPrintable(socket) + "; make it listen on the port in PORT"
	}
	var ports []string
	for _, other := range a.backend.addrs {
		if hostOf(other) == hostOf(addr) {
			ports = append(ports, strconv.Itoa(portOf(other)))
		}
	}
	var hosts []string
	for _, other := range a.backend.addrs {
		if host := hostOf(other); !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	portText := "port " + ports[0]
	if len(ports) > 1 {
		portText = "ports " + strings.Join(ports[:len(ports)-1], ", ") + " and " + ports[len(ports)-1]
	}
	switch host := hostOf(addr); {
	case host == "":
		return "the command that listens on " + portText + example
	case host[0] == '$': // filled in when a container starts
		return "the command of the program at " + excerptOf(host) + example
	case strings.ContainsAny(host, ".:"):
		return "the command that listens on " + portText + " of " + excerptOf(strings.Join(hosts, ", ")) + example
	default:
		return "the command of the container " + excerptOf(strings.Join(hosts, ", ")) + " (CMD in its Dockerfile)" + example
	}
}

func quoteShellArg(path string) string {
	word := toPrintable(path)
	if strings.ContainsAny(word, " '$&;()<>|*?") {
		return strconv.Quote(word)
	}
	return word
}

func toPrintable(s string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, s)
}

func formatList(words []string) string {
	out := make([]string, len(words))
	for i, w := range words {
		out[i] = quoteYAML(w)
	}
	return "[" + strings.Join(out, ", ") + "]"
}

// plainScalarRE matches strings that need no quotes in YAML: words, paths, URLs and networks.
var plainScalarRE = regexp.MustCompile(`^([A-Za-z/][A-Za-z0-9_./*-]*|https?://[A-Za-z0-9_./*-]+|\d+\.\d+\.\d+\.\d+(/\d+)?)$`)

func quoteYAML(word string) string {
	if slices.Contains([]string{"true", "false", "null", "yes", "no", "on", "off", "y", "n"}, strings.ToLower(word)) ||
		!plainScalarRE.MatchString(word) {
		return strconv.Quote(word)
	}
	return word
}
