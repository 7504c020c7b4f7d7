package appfile

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// ruleOptions returns the options for access control and for rewriting requests and responses. They apply to a whole site or to one
// location (a path prefix or file name pattern).
func ruleOptions(r *spec.Rules) []Option {
	return []Option{
		{Keys: "headers", Flags: "header", Usage: "`header` set a response header, like 'X-Frame-Options: DENY'; 'Name:' removes one, " +
			"'+Name: value' adds one; repeatable",
			Text: "response headers: `{ 'X-Frame-Options': 'DENY' }` sets one, `null` removes it, `'+Link'` appends one",
			set:  setter{key: bindKey(readHeaders, &r.Headers), flag: bindRepeated(parseHeader, &r.Headers)}},
		{Keys: "request_headers", Flags: "request-header",
			Usage: "`header` set a request header for the app, with the syntax of -header; repeatable",
			Text:  "request headers for the app, with the syntax of `headers`",
			set:   setter{key: bindKey(readHeaders, &r.RequestHeaders), flag: bindRepeated(parseHeader, &r.RequestHeaders)}},
		{Keys: "strip_path", Flags: "strip-path",
			Usage: "remove the -path prefix from requests, and pass it in X-Forwarded-Prefix",
			Text:  "remove the matched prefix of `paths` or the location, and pass it in `X-Forwarded-Prefix`",
			set:   bindBool(&r.StripPath)},
		{Keys: "allow", Flags: "allow",
			Usage: "`network` allow only clients from this network or address, like 10.0.0.0/8; repeatable",
			Text:  "allowed networks and addresses, like `10.0.0.0/8`, or `all`; other clients are refused",
			set:   setter{key: bindKey(readNameList, &r.Allow), flag: bindRepeated(splitNames, &r.Allow)}},
		{Keys: "deny", Flags: "deny", Usage: "`network` refuse clients from this network or address; repeatable",
			Text: "refused networks and addresses, or `all`; the most specific match in `allow` and `deny` wins",
			set:  setter{key: bindKey(readNameList, &r.Deny), flag: bindRepeated(splitNames, &r.Deny)}},
		{Keys: "basic_auth", Flags: "basic-auth",
			Usage: "`user:password` require this login, or one from an htpasswd file; repeatable",
			Text:  "require a login: users and passwords like `{ ann: 'secret' }`, or an `htpasswd` file",
			set:   setter{key: bindKey(readBasicAuth, &r.Users), flag: bindUsersFlag(&r.Users)}},
		{Keys: "error_pages", Text: "files that replace meshnode's own error pages: `{ 404: '404.html', '5xx': 'down.html' }`",
			set: setter{key: bindKey(readErrorPages, &r.ErrorPages)}},
	}
}

// siteRuleOptions returns the site options that correspond to NGINX directives.
func siteRuleOptions(c *appConfig) []Option {
	w := &c.app.Web
	return append([]Option{
		{Keys: "redirects", Flags: "redirect", Usage: "`/old=/new` redirect a path to another path or URL; " +
			"'/blog/*=https://blog.example.com/*' includes subpaths; repeatable",
			Text: "redirects by path: `{ '/old': '/new', '/blog/*': 'https://blog.example.com/*' }`, or a list of `{ from, to, " +
				"code }` (default 301)",
			set: setter{key: bindKey(readRedirects, &w.Redirects), flag: bindRepeated(parseRedirect, &w.Redirects)}},
	}, append(ruleOptions(&w.Rules),
		Option{Keys: "locations",
			Text: "rules for a path prefix (as in `paths`), or for file and folder names like `'*.php .git*'`: `{ '/admin*': { allow: " +
				"['10.0.0.0/8'] } }`. Accepts the keys from `headers` to `error_pages` above, `max_body`, `response_timeout`, " +
				"`rate_limit`, and `port` for another port of the app; `false` cancels the app's rule",
			set: setter{key: bindKey(readLocations, &w.Locations)}})...)
}

func readLocations(v value) (map[string]spec.Location, error) {
	if v.kind != object {
		return nil, fmt.Errorf("must be an object of paths, not %s", v.kind)
	}
	all := make(map[string]spec.Location)
	for _, e := range v.keys {
		if e.value.kind == null {
			continue
		}
		p, err := normalizeLocation(e.key)
		if err != nil {
			return nil, err
		}
		if _, dup := all[p]; dup {
			return nil, fmt.Errorf("%s is named twice", clip(p))
		}
		if all[p], err = readLocation(e.value); err != nil {
			return nil, fmt.Errorf("%s: %w", clip(p), err)
		}
	}
	return all, nil
}

// normalizeLocation returns the canonical form of a location's key: a path, or space-separated file name patterns.
func normalizeLocation(key string) (string, error) {
	if !strings.Contains(key, "/") && strings.ContainsAny(key, ".*") {
		return strings.Join(strings.Fields(strings.ToLower(key)), " "), nil
	}
	p, err := webPath(key)
	if err != nil {
		return "", err
	}
	exact, wildcard := strings.HasPrefix(p, "="), strings.HasSuffix(p, "*")
	if p, err = normalizePath(strings.TrimSuffix(strings.TrimPrefix(p, "="), "*")); err != nil {
		return "", err
	}
	if exact {
		p = "=" + p
	}
	if wildcard {
		p += "*"
	}
	return p, nil
}

// readLocation reads a location's options. Setting a key listed in spec.LocationOffKeys to false turns off the rule inherited from the app.
func readLocation(v value) (l spec.Location, err error) {
	if v.kind != object {
		return l, fmt.Errorf("must be an object, not %s", v.kind)
	}
	known := append(ruleOptions(&l.Rules),
		Option{Keys: "port", set: bindCount(&l.Port)},
		Option{Keys: "max_body", set: bindValue(sizeOf, &l.MaxBody)},
		Option{Keys: "response_timeout", set: bindValue(orNever, &l.ResponseTimeout)},
		Option{Keys: "rate_limit", set: bindValue(rateOf, &l.RateLimit)})
	for _, e := range v.keys {
		i, _ := findOption(known, toSnakeCase(e.key))
		switch {
		case i < 0:
			return l, fmt.Errorf("%s: %w", clip(e.key), unknownKeyError(e.key, known))
		case e.value.kind == null:
		case e.value.kind == boolean && e.value.word == "false" && slices.Contains(spec.LocationOffKeys(), known[i].Keys):
			l.Off = append(l.Off, known[i].Keys)
		default:
			if err := known[i].set.key(nil, e.value); err != nil {
				return l, fmt.Errorf("%s: %w", clip(e.key), err)
			}
		}
	}
	slices.Sort(l.Off)
	return l, nil
}

// readNameList reads a list, or a string of entries separated by commas or spaces.
func readNameList(v value) (out []string, err error) {
	words, err := v.texts()
	for _, word := range words {
		names, _ := splitNames(word)
		out = append(out, names...)
	}
	return out, err
}

// readHeaders reads header rules in order, from an object or from "Name: value" strings. A leading "+" adds instead of replacing.
func readHeaders(v value) (out []string, err error) {
	if v.kind != object {
		words, err := v.texts()
		if err != nil {
			return nil, fmt.Errorf("must be an object of names and values, not %s", v.kind)
		}
		for _, word := range words {
			rule, err := parseHeader(word)
			if err != nil {
				return nil, err
			}
			out = append(out, rule...)
		}
		return out, nil
	}
	for _, e := range v.keys {
		values := []string{""}
		if e.value.kind != null {
			if values, err = e.value.texts(); err != nil {
				return nil, fmt.Errorf("%s: %w", clip(e.key), err)
			}
		}
		for i, word := range values {
			line, err := parseHeader(e.key + ": " + word)
			if err != nil {
				return nil, err
			}
			if i > 0 && !strings.HasPrefix(line[0], "+") {
				line[0] = "+" + line[0]
			}
			out = append(out, line...)
		}
	}
	return out, nil
}

func parseHeader(line string) ([]string, error) {
	f, err := spec.ParseHeaderRule(line)
	return []string{f.String()}, err
}

// readErrorPages maps statuses to files. As in NGINX, one key may list several statuses separated by spaces.
func readErrorPages(v value) (map[string]string, error) {
	if v.kind != object {
		return nil, fmt.Errorf("must be an object like { 404: '404.html' }, not %s", v.kind)
	}
	pages := make(map[string]string)
	for _, e := range v.keys {
		file, err := e.value.scalar()
		if err != nil || file == "" {
			return nil, fmt.Errorf("%s: must be the name of a file", clip(e.key))
		}
		statuses, _ := splitNames(strings.ToLower(e.key))
		for _, status := range statuses {
			pages[status] = file
		}
	}
	return pages, nil
}

// htpasswdKey is the key under which a users map holds the path of an htpasswd file, until resolveRuleFiles loads that file.
const htpasswdKey = ""

// readBasicAuth reads users and passwords from an object, from htpasswd lines, or as the path of an htpasswd file.
func readBasicAuth(v value) (map[string]string, error) {
	users, err := readRawUsers(v)
	for user, password := range users {
		// Docker Compose files escape $ as $$
		if hash := strings.ReplaceAll(password, "$$", "$"); strings.HasPrefix(password, "$$") && spec.IsHashed(hash) {
			users[user] = hash
		}
	}
	return users, err
}

func readRawUsers(v value) (map[string]string, error) {
	switch v.kind {
	case object:
		users, err := v.object()
		if err == nil && len(users) == 0 && len(v.keys) > 0 { // the site would be unprotected
			err = fmt.Errorf("%s has no password; give one, or set the variable that it comes from", clip(v.keys[0].key))
		}
		return users, err
	case text, list:
		words, err := v.texts()
		if err != nil {
			return nil, err
		}
		users := make(map[string]string)
		for _, word := range words {
			if err := addUser(users, word); err != nil {
				return nil, err
			}
		}
		return users, nil
	case boolean:
		if v.word == "false" {
			return nil, nil
		}
	}
	return nil, fmt.Errorf("must be an object of users with their passwords, or a file made by htpasswd, not %s", v.kind)
}

func addUser(users map[string]string, word string) error {
	if name, password, ok := strings.Cut(word, ":"); ok && !strings.Contains(name, "/") {
		users[name] = password
		return nil
	}
	if users[htpasswdKey] != "" {
		return errors.New("only one file can hold the passwords")
	}
	users[htpasswdKey] = word
	return nil
}

// bindUsersFlag collects a repeatable flag into a map that replaces the app's current users.
func bindUsersFlag(field *map[string]string) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		cleared := false
		set.Func(name, usage, func(word string) error {
			if !cleared {
				cleared, *field = true, nil
			}
			if word == "" {
				return nil
			}
			if *field == nil {
				*field = make(map[string]string)
			}
			return addUser(*field, word)
		})
	}
}

// resolveRuleFiles makes error page paths absolute and loads htpasswd files. Relative paths are resolved against dir.
func (c *appConfig) resolveRuleFiles(w *spec.Web, dir string) error {
	*w = w.MapPaths(func(p string) string { return p }) // deep copy, because flag values are read more than once
	for _, pages := range w.AllErrorPages() {
		for status, file := range pages {
			pages[status] = c.absPath(dir, file)
		}
	}
	for _, users := range w.Passwords() {
		file, ok := users[htpasswdKey]
		if !ok {
			continue
		}
		delete(users, htpasswdKey)
		text, err := readOwn(c.absPath(dir, file)) // guards against links and pipes placed by the app's user
		if err == nil {
			err = parseHtpasswd(users, string(text))
		}
		if err != nil {
			return fmt.Errorf("basic_auth: %w", err)
		}
	}
	return nil
}

// parseHtpasswd adds the file's users to users, keeping existing entries. Errors never include a password.
func parseHtpasswd(users map[string]string, text string) error {
	found := 0
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, rest, ok := strings.Cut(line, ":")
		password, _, _ := strings.Cut(rest, ":") // a comment may follow
		plain, isPlain := strings.CutPrefix(password, "{PLAIN}")
		if isPlain {
			password = plain
		}
		if !ok || (!isPlain && !spec.IsHashed(password)) {
			return fmt.Errorf("line %d of the file is not an htpasswd entry hashed with bcrypt, MD5 or SHA; "+
				"recreate it with htpasswd -B", i+1)
		}
		if _, exists := users[name]; !exists {
			users[name] = password
		}
		found++
	}
	if found == 0 { // the site would be unprotected
		return errors.New("the file names no user")
	}
	return nil
}
