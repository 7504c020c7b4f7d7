package importer

import (
	"cmp"
	"os"
	"path"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// location is a block location of NGINX while it is read, or a part of one whose expression stands for several paths.
type location struct {
	from  directive
	path  string // its beginning, as covers has it
	names string // of files and folders, if names match instead of a path
	part  string // why only some requests of the path are meant; empty = all are
	strip bool   // the app gets paths without the beginning
}

// shown are the paths of a location as people write them.
func (l location) shown() string {
	if l.names != "" {
		return shown(l.names)
	}
	return strings.Trim(l.path, "=*")
}

const whyRegexp = "regular expressions are not available; write the beginnings of these paths into paths of the app, like /api"

// locations reads those of a block, and what the block does with all other paths.
func (v *server) locations(block []directive, s scope) {
	rooted := false // some location has the whole site
	for _, d := range block {
		if d.name != "location" || strings.HasPrefix(d.arg(0), "@") {
			continue
		}
		for _, l := range v.begins(d) {
			if v.ours(l) {
				v.skipLocation(l, s)
				continue
			}
			rooted = rooted || l.path == "/" && l.part == "" && l.names == ""
			v.location(l, s.with(d.block), s)
		}
	}
	if !rooted && s.root != "" {
		v.served(location{from: v.from, path: "/"}, s, s)
	}
	v.routes = slices.DeleteFunc(v.routes, v.passedOver)
}

// ours reports whether the cluster itself answers at a location: where authorities look for a proof, and where only NGINX looked for the page of an error.
func (v *server) ours(l location) bool {
	return strings.HasPrefix(l.path, "/.well-known/acme-challenge") || v.errorPage(strings.TrimPrefix(l.path, "="))
}

// passedOver reports whether a route gets no requests: NGINX prefers regular expressions to prefixes of any length.
func (v *server) passedOver(r route) bool {
	if how := r.from.arg(0); r.from.name != "location" || how == "^~" || strings.HasPrefix(how, "=") || strings.HasPrefix(how, "~") {
		return false
	}
	return slices.ContainsFunc(v.routes, func(o route) bool {
		if o.part != "" || !strings.HasPrefix(o.from.arg(0), "~") || !covers(o.path, r.path) {
			return false
		}
		_, _, exact := meant(o.from.last())
		return exact
	})
}

// begins finds out which requests a location has; none where no app file can say it.
func (v *server) begins(d directive) []location {
	word := d.last()
	how := strings.TrimSuffix(d.arg(0), word)
	if len(d.args) == 1 && strings.HasPrefix(word, "=/") { // without a blank
		how, word = "=", word[1:]
	}
	if how == "~" || how == "~*" {
		paths, names, exact := meant(word)
		var out []location
		for _, p := range paths {
			out = append(out, location{from: d, path: p})
		}
		if names = slices.DeleteFunc(names, func(name string) bool { return !goodNames(name) }); len(names) > 0 {
			out = append(out, location{from: d, path: "/", names: strings.Join(names, " ")})
		}
		if len(out) == 0 {
			out = []location{{from: d, path: "/"}}
		}
		for i := range out {
			if !exact {
				out[i].part = whyRegexp
			}
		}
		return out
	}
	clean, ok := webPath(word)
	switch {
	case !ok:
		v.notes.add(d, "this is no beginning of a path like /api")
		return nil
	case how == "=":
		clean = "=" + clean
	case clean != "/" && !strings.HasSuffix(word, "/"):
		clean += "*"
	}
	return []location{{from: d, path: clean}}
}

// location reads what becomes of the requests of one location. around is the scope that it stands in.
func (v *server) location(l location, s, around scope) {
	done, before := false, len(v.routes)+len(v.spots)
	for _, c := range l.from.block {
		if c.name == "rewrite" && v.rewritten(c, strings.Trim(l.path, "=*")) {
			l.strip = true
		}
	}
	if inner := s.last("internal"); inner.name != "" {
		if !holds(v.block, "auth_request") {
			v.notes.add(inner, "the app cannot hand clients over to this path (X-Accel-Redirect); have it send these files itself")
		}
		v.close(l)
		return
	}
	for _, c := range l.from.block {
		switch c.name {
		case "proxy_pass":
			done = true
			if s.tries.name != "" {
				v.notes.add(s.tries, "the app gets every request here with its path as it came; have it look for these files")
			}
			if to, with := v.service(c, s); to != nil {
				v.program(v.stripped(l, c, with), to, s, around)
			}
		case "uwsgi_pass", "scgi_pass", "fastcgi_pass":
			done = true
			v.foreign(l, c, s, around)
		case "return":
			done = true
			v.answer(c, l)
		case "grpc_pass", "memcached_pass":
			done = true
			v.rest(c)
		case "alias":
			done = true
			v.alias(l, c, s, around)
		case "if":
			done = v.condition(c, s, l) || done
		case "location", "rewrite":
		default:
			v.rest(c)
		}
	}
	if !done {
		v.served(l, s, around)
	}
	returns := slices.ContainsFunc(l.from.block, func(c directive) bool { return c.name == "return" }) // before access is checked
	if len(v.routes)+len(v.spots) == before && !returns {
		v.keepGuards(l, s, around)
	}
	if l.part == whyRegexp && (l.names != "" || l.path != "/") && !v.rules(s).sameGuards(v.rules(around)) {
		v.notes.know(l.from, "its access rules now hold for %s, which is more than this expression matched", cmp.Or(l.names, l.path))
	}
	v.nestedLocations(l, s)
}

func (v *server) nestedLocations(l location, s scope) {
	for _, c := range l.from.block {
		if c.name == "location" {
			for _, inner := range v.begins(c) {
				if v.ours(inner) {
					v.skipLocation(inner, s)
				} else {
					v.location(inner, s.with(c.block), s)
				}
			}
		}
	}
}

// program gives a location to a program.
func (v *server) program(l location, to *service, s, around scope) {
	r := v.rules(s)
	r.strip = l.strip
	if strings.HasPrefix(strings.TrimPrefix(l.path, "="), "/socket.io") { // its long polling needs one worker
		to.sticky = spec.StickyCookie
	}
	v.add(l, to, r, around)
	if l.names == "" && l.part == "" && strings.HasSuffix(l.from.last(), "/") && !strings.HasPrefix(l.from.arg(0), "~") && l.path != "/" && !v.has(l.path) {
		v.moves = append(v.moves, move{from: l.path, to: l.path + "/", code: "301", at: l.from})
	}
}

// add hands a location on: as a route, or as rules for the names that it is for.
func (v *server) add(l location, to *service, r rules, around scope) {
	if l.names == "" && (l.part == "" || !r.guarded()) {
		v.routes = append(v.routes, route{path: l.path, to: to, rules: r, from: l.from, part: l.part})
		return
	}
	keys := r.beside(v.rules(around))
	if l.part != "" && r.guarded() { // others may be refused as well, and no refused client gains access
		if l.names == "" {
			v.routes = append(v.routes, route{path: l.path, to: to, rules: r, from: l.from})
			return
		}
		l.part = ""
	}
	if l.part != "" && r.rate != v.rules(around).rate {
		v.notes.open(l.from, "%s", l.part)
		return
	}
	if l.part != "" {
		v.notes.know(l.from, "what it sets for these paths is left out; they are answered as all others")
		return
	}
	v.spots = append(v.spots, spot{names: l.names, to: to, keys: keys, at: l.from, guards: r.guarded()})
}

// stripped finds out what the app gets of the path.
func (v *server) stripped(l location, d directive, with string) location {
	own := strings.TrimRight(strings.TrimPrefix(l.path, "="), "*")
	switch {
	case with == "" || path.Clean(with) == own:
	case with == "/" && !strings.HasPrefix(l.path, "="):
		l.strip = true
	default:
		v.notes.add(d, "the app gets %s/x where NGINX gave it %s/x; have it answer there (Express: app.use('%s', ...))", own, strings.TrimSuffix(with, "/"), own)
	}
	return l
}

// foreign reads a location whose program speaks another protocol than HTTP.
func (v *server) foreign(l location, d directive, s, around scope) {
	if d.name == "fastcgi_pass" { // PHP: files finds its scripts
		v.notes.add(d, "PHP-FPM speaks FastCGI, which is not spoken here; run PHP behind HTTP (FrankenPHP, or php -S for a small site), or leave this site to NGINX")
		if l.names == "" && s.root != "" {
			v.served(l, s, around)
		}
		return
	}
	word := strings.TrimPrefix(d.arg(0), "//")
	to := v.upstreams[word]
	if addr, ok := address(word); to == nil && ok {
		to = v.sites.program(containerName(addr), []string{addr})
	}
	if to == nil {
		v.rest(d)
		return
	}
	to.speaks = strings.TrimSuffix(d.name, "_pass")
	v.notes.add(d, "%s is not spoken here; have the program speak HTTP (uWSGI: --http-socket 127.0.0.1:$PORT)", to.speaks)
	v.program(l, to, s, around)
}

// alias reads a folder, or a file, that stands for the beginning of a path.
func (v *server) alias(l location, d directive, s, around scope) {
	folder := path.Clean(s.filled(d.arg(0)))
	own := strings.Trim(l.path, "=*")
	switch {
	case !strings.HasPrefix(folder, "/") || strings.Contains(folder, "$"):
		v.notes.add(d, whyFolder)
	case l.part != "" || l.names != "":
		v.notes.add(d, "write the beginning of these paths into paths of an app with root: %s", shown(folder))
	case path.Ext(folder) != "" && path.Base(folder) == path.Base(own) && path.Dir(own) == "/" && len(v.hosts) > 0: // one file
		s.root, l.path = path.Dir(folder), "="+own
		v.served(l, s, around)
	case path.Ext(folder) != "" && !strings.HasSuffix(d.arg(0), "/") && strings.HasPrefix(l.path, "="):
		v.notes.add(d, "files are found by their path; put this one into a folder as %s", shown(own))
	default:
		s.root, l.strip = folder, true
		s.tries = directive{}
		if l.path = own; !strings.HasPrefix(l.from.arg(0), "~") {
			v.served(l, s, around)
		}
	}
}

// served reads a location whose requests are answered with files, or by a program where there is none.
func (v *server) served(l location, s, around scope) {
	s.tries = fallback(s)
	last := s.tries.last()
	if named, ok := v.named[last]; ok {
		inner := s.enterNamed(named)
		for _, c := range named.block {
			if c.name != "proxy_pass" && c.name != "uwsgi_pass" {
				v.rest(c)
				continue
			}
			to, _ := v.service(directive{name: c.name, args: []string{"http://" + strings.TrimPrefix(c.arg(0), "http://")}, at: c.at}, inner)
			if to == nil {
				return
			}
			if s.root != "" && l.path == "/" && l.names == "" {
				to = v.behind(to, path.Clean(s.root))
				if _, err := os.Stat(path.Join(s.root, "index.html")); err == nil && !slices.ContainsFunc(s.tries.args, func(a string) bool { return strings.HasPrefix(a, "$uri/") }) {
					v.notes.add(s.tries, "%s/index.html is the page at / now, and not the app's; move it elsewhere if the app has one", shown(s.root))
				}
			}
			v.program(l, to, inner, around)
		}
		return
	}
	r := v.rules(s)
	r.strip = l.strip
	switch {
	case l.names != "":
		if keys := r.beside(v.rules(around)); len(keys) > 0 {
			v.spots = append(v.spots, spot{names: l.names, keys: keys, at: l.from})
		}
	case len(r.deny) == 1 && r.deny[0] == "all" && len(r.allow) == 0 && r.closed == "":
		v.close(l)
	case s.root == "":
		if l.path != "/" && l.part == "" {
			v.notes.know(l.from, "NGINX had no file there; the app answers now")
		}
	case !strings.HasPrefix(s.root, "/"):
		v.notes.add(directive{name: "root", args: []string{s.root}, at: l.from.at}, whyFolder)
	case l.part != "" && !r.guarded(): // the files belong to the site, and are found without it
		if r.rate != v.rules(around).rate {
			v.notes.open(l.from, "%s", l.part)
		}
	default:
		to := v.sites.folder(path.Clean(s.root))
		to.scripts = to.scripts || v.scripts()
		to.single = to.single || slices.ContainsFunc(s.tries.args, func(a string) bool { return strings.HasPrefix(a, "/") && strings.Contains(a, ".htm") })
		v.routes = append(v.routes, route{path: l.path, to: to, rules: r, from: l.from})
	}
}

// fallback is the try_files that holds: an error_page for what is not found is another way to write it.
func fallback(s scope) directive {
	for _, d := range s.said["error_page"] {
		if slices.Contains(d.args, "404") && (strings.HasPrefix(d.last(), "@") || d.last() == "/index.html") {
			return d
		}
	}
	return s.tries
}

// scripts reports whether there are programs among the files of the site.
func (v *server) scripts() bool { return holds(v.block, "fastcgi_pass") }
