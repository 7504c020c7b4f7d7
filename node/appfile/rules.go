package appfile

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// ruleOptions say which clients have access, and what is changed in requests and answers: for a whole site, or for one of its locations.
func ruleOptions(r *spec.Rules) []Option {
	return []Option{
		{Keys: "headers", Flags: "header", Usage: "`header` of responses, like 'X-Frame-Options: DENY'; 'Name:' removes one, " +
			"'+Name: value' adds one; repeat it for more",
			Text: "response headers: `{ 'X-Frame-Options': 'DENY' }` sets one, `null` takes it away, `'+Link'` adds one beside others",
			set:  setter{key: keyed(fieldsOf, &r.Headers), flag: each(fieldOf, &r.Headers)}},
		{Keys: "request_headers", Flags: "request-header",
			Usage: "`header` of the requests that the app gets, written as for -header; repeat it for more",
			Text:  "the same for the requests that the app gets",
			set:   setter{key: keyed(fieldsOf, &r.RequestHeaders), flag: each(fieldOf, &r.RequestHeaders)}},
		{Keys: "strip_path", Flags: "strip-path", Usage: "give the app paths without the beginning that is named by -path; it gets that in X-Forwarded-Prefix",
			Text: "remove the matched prefix of `paths` or the location, and pass it in `X-Forwarded-Prefix`",
			set:  onOff(&r.StripPath)},
		{Keys: "allow", Flags: "allow", Usage: "`network` or address of clients that may come, like 10.0.0.0/8, while others may not; repeat it for more",
			Text: "allowed networks and addresses, like `10.0.0.0/8`, or `all`; other clients are refused",
			set:  setter{key: keyed(namesIn, &r.Allow), flag: each(readNames, &r.Allow)}},
		{Keys: "deny", Flags: "deny", Usage: "`network` or address of clients that may not come; repeat it for more",
			Text: "refused networks and addresses, or `all`; the smallest network of both lists decides",
			set:  setter{key: keyed(namesIn, &r.Deny), flag: each(readNames, &r.Deny)}},
		{Keys: "basic_auth", Flags: "basic-auth", Usage: "`user:password` that clients have to give, or a file made by htpasswd; repeat it for more",
			Text: "users with their passwords, `{ ann: 'secret' }`, or a file made by `htpasswd`: clients have to give one",
			set:  setter{key: keyed(usersOf, &r.Users), flag: userFlag(&r.Users)}},
		{Keys: "error_pages", Text: "files that replace meshnode's own error pages: `{ 404: '404.html', '5xx': 'down.html' }`",
			set: setter{key: keyed(pagesOf, &r.ErrorPages)}},
	}
}

// siteRules are the options of a site that NGINX has directives for.
func siteRules(c *choices) []Option {
	w := &c.app.Web
	return append([]Option{
		{Keys: "redirects", Flags: "redirect", Usage: "`/old=/new` sends clients of a path to another path or URL, '/blog/*=https://blog.example.com/*' with all below it; repeat it for more",
			Text: "redirects by path: `{ '/old': '/new', '/blog/*': 'https://blog.example.com/*' }`, or a list of `{ from, to, code }` (default 301)",
			set:  setter{key: keyed(redirectsOf, &w.Redirects), flag: each(redirectLine, &w.Redirects)}},
	}, append(ruleOptions(&w.Rules),
		Option{Keys: "locations", Text: "rules for a path prefix (as in `paths`), or for file and folder names like `'*.php .git*'`: `{ '/admin*': { allow: ['10.0.0.0/8'] } }`, with `headers` to `error_pages`, `max_body`, `response_timeout`, " +
			"`rate_limit`, and `port` for another port of the app; `false` cancels the app's rule",
			set: setter{key: keyed(locationsOf, &w.Locations)}})...)
}

// locationsOf reads an object of paths, each with options of its own.
func locationsOf(v value) (map[string]spec.Location, error) {
	if v.kind != object {
		return nil, fmt.Errorf("must be an object of paths, and not %s", v.kind)
	}
	all := make(map[string]spec.Location)
	for _, e := range v.keys {
		if e.value.kind == null {
			continue
		}
		p, err := locationKey(e.key)
		if err != nil {
			return nil, err
		}
		if _, twice := all[p]; twice {
			return nil, fmt.Errorf("%s is named twice", clip(p))
		}
		if all[p], err = locationOf(e.value); err != nil {
			return nil, fmt.Errorf("%s: %w", clip(p), err)
		}
	}
	return all, nil
}

// locationKey is the beginning of a path, or names of files with blanks between them, in the one form in which they are compared.
func locationKey(word string) (string, error) {
	if !strings.Contains(word, "/") && strings.ContainsAny(word, ".*") {
		return strings.Join(strings.Fields(strings.ToLower(word)), " "), nil
	}
	p, err := webPath(word)
	if err != nil {
		return "", err
	}
	only, letters := strings.HasPrefix(p, "="), strings.HasSuffix(p, "*")
	if p, err = plainPath(strings.TrimSuffix(strings.TrimPrefix(p, "="), "*")); err != nil {
		return "", err
	}
	if only {
		p = "=" + p
	}
	if letters {
		p += "*"
	}
	return p, nil
}

func locationOf(v value) (l spec.Location, err error) {
	if v.kind != object {
		return l, fmt.Errorf("must be an object, and not %s", v.kind)
	}
	known := append(ruleOptions(&l.Rules),
		Option{Keys: "port", set: count(&l.Port)},
		Option{Keys: "max_body", set: same(sizeOf, &l.MaxBody)},
		Option{Keys: "response_timeout", set: same(orNever, &l.ResponseTimeout)},
		Option{Keys: "rate_limit", set: same(rateOf, &l.RateLimit)})
	for _, e := range v.keys {
		i, _ := find(known, snake(e.key))
		switch {
		case i < 0:
			return l, fmt.Errorf("%s: %w", clip(e.key), unknown(e.key, known))
		case e.value.kind == null:
		case e.value.kind == boolean && e.value.word == "false" && slices.Contains(spec.Takeable(), known[i].Keys):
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

// namesIn reads a list, or a text with commas or blanks between its entries.
func namesIn(v value) (out []string, err error) {
	words, err := v.texts()
	for _, word := range words {
		names, _ := readNames(word)
		out = append(out, names...)
	}
	return out, err
}

// fieldsOf reads changes to the fields of a head, in their order: an object of names and values, or lines.
func fieldsOf(v value) (out []string, err error) {
	if v.kind != object {
		words, err := v.texts()
		if err != nil {
			return nil, fmt.Errorf("must be an object of names and values, and not %s", v.kind)
		}
		for _, word := range words {
			one, err := fieldOf(word)
			if err != nil {
				return nil, err
			}
			out = append(out, one...)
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
			line, err := fieldOf(e.key + ": " + word)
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

func fieldOf(line string) ([]string, error) {
	f, err := spec.ReadField(line)
	return []string{f.String()}, err
}

// pagesOf reads an object of statuses and files. One file may be for several, with blanks between them, as NGINX has it.
func pagesOf(v value) (map[string]string, error) {
	if v.kind != object {
		return nil, fmt.Errorf("must be an object like { 404: '404.html' }, and not %s", v.kind)
	}
	pages := make(map[string]string)
	for _, e := range v.keys {
		file, err := e.value.scalar()
		if err != nil || file == "" {
			return nil, fmt.Errorf("%s: must be the name of a file", clip(e.key))
		}
		statuses, _ := readNames(strings.ToLower(e.key))
		for _, status := range statuses {
			pages[status] = file
		}
	}
	return pages, nil
}

// fromFile is the name, among users, whose password is the path of the file that has them all: see choices.readUsers.
const fromFile = ""

// usersOf reads users with their passwords: an object, lines as htpasswd writes them, or the path of a file with such lines.
func usersOf(v value) (map[string]string, error) {
	users, err := usersIn(v)
	for user, password := range users {
		if single := strings.ReplaceAll(password, "$$", "$"); strings.HasPrefix(password, "$$") && spec.Hashed(single) { // as files of docker compose have it
			users[user] = single
		}
	}
	return users, err
}

func usersIn(v value) (map[string]string, error) {
	switch v.kind {
	case object:
		users, err := v.object()
		if err == nil && len(users) == 0 && len(v.keys) > 0 { // the site would be open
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
			if err := readUser(users, word); err != nil {
				return nil, err
			}
		}
		return users, nil
	case boolean:
		if v.word == "false" {
			return nil, nil
		}
	}
	return nil, fmt.Errorf("must be an object of users with their passwords, or a file made by htpasswd, and not %s", v.kind)
}

// readUser reads user:password, or the path of a file.
func readUser(users map[string]string, word string) error {
	if name, password, ok := strings.Cut(word, ":"); ok && !strings.Contains(name, "/") {
		users[name] = password
		return nil
	}
	if users[fromFile] != "" {
		return errors.New("only one file can hold the passwords")
	}
	users[fromFile] = word
	return nil
}

// userFlag is each for users.
func userFlag(field *map[string]string) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		begun := false
		set.Func(name, usage, func(word string) error {
			if !begun {
				begun, *field = true, nil
			}
			if word == "" {
				return nil
			}
			if *field == nil {
				*field = make(map[string]string)
			}
			return readUser(*field, word)
		})
	}
}

// files makes the paths absolute that rules name, and reads the users of rules that name a file. Both start at dir.
func (c *choices) files(w *spec.Web, dir string) error {
	*w = w.Moved(func(p string) string { return p }) // a copy: the values of flags are read more than once
	for _, pages := range w.Pages() {
		for status, file := range pages {
			pages[status] = c.path(dir, file)
		}
	}
	for _, users := range w.Passwords() {
		file, ok := users[fromFile]
		if !ok {
			continue
		}
		delete(users, fromFile)
		text, err := readOwn(c.path(dir, file))
		if err == nil {
			err = readUsers(users, string(text))
		}
		if err != nil {
			return fmt.Errorf("basic_auth: %w", err)
		}
	}
	return nil
}

// readUsers reads a file made by htpasswd. No error repeats a password.
func readUsers(users map[string]string, text string) error {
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
		if !ok || !isPlain && !spec.Hashed(password) {
			return fmt.Errorf("line %d of the file is no user with a password that htpasswd has hashed with bcrypt, MD5 or SHA; make it anew with htpasswd -B", i+1)
		}
		if _, own := users[name]; !own {
			users[name] = password
		}
		found++
	}
	if found == 0 { // nothing would be asked for
		return errors.New("the file names no user")
	}
	return nil
}
