package importer

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// forgeableVarRE matches variables that any client can forge. Conditions on them filter out bots and mistakes, but are not access control.
var forgeableVarRE = regexp.MustCompile(
	`\$(http_user_agent|request_method|request_uri|uri|args|arg_\w+|query_string|http_referer|invalid_referer|bad_\w+|` +
		`http_x_forwarded_proto|https|scheme|host|http_host|http_upgrade|http_accept\w*|http_origin|http_cookie|` +
		`is_mobile|content_type|request_filename|document_root\S*|remote_user)`)

// secretCheckRE matches conditions that test a user name or require a secret value.
var secretCheckRE = regexp.MustCompile(`\$remote_user|\$(arg_\w+|args|query_string|http_cookie)\s*!`)

// isAccessCheck reports whether the if block d rejects clients by something that they cannot choose freely.
func isAccessCheck(d directive) bool {
	cond := strings.Join(d.args, " ")
	return returnsClientError(d) && (!forgeableVarRE.MatchString(cond) || secretCheckRE.MatchString(cond))
}

func returnsClientError(d directive) bool {
	return slices.ContainsFunc(d.block, func(c directive) bool { return c.name == "return" && strings.HasPrefix(c.arg(0), "4") })
}

// readIf translates an if block and reports whether it routed the location to a program. Redirects to HTTPS, such as Certbot's, are dropped
// because meshnode redirects by default.
func (srv *nginxServer) readIf(d directive, s scope, l location) (routed bool) {
	cond := strings.Trim(strings.Join(d.args, " "), "() ")
	if returnsClientError(d) {
		if !isAccessCheck(d) { // otherwise readGuards denies all clients
			srv.notes.addUnenforced(d, whyIf)
		}
		return false
	}
	for _, c := range d.block {
		to := c.lastArg()
		switch m := siteURLRE.FindStringSubmatch(to); {
		case c.name == "return" && strings.HasPrefix(c.arg(0), "3") && srv.readHostRedirect(d, cond, to, c.arg(0)):
		case c.name == "rewrite" && srv.readHostRedirect(d, cond, strings.Replace(c.arg(1), "$1", "$request_uri", 1),
			map[string]string{"permanent": "301"}[c.arg(2)]):
		case c.name == "return" &&
			(httpsUpgradeRE.MatchString(to) || (m != nil && strings.Contains(cond, "$scheme"))) &&
			!strings.Contains(cond, "$request"):
			srv.listener.forcesHTTPS = srv.listener.forcesHTTPS || !srv.listener.https
		case c.name == "proxy_pass" && strings.HasPrefix(cond, "!-") && s.root != "": // !-f: proxy if there is no such file
			if to, _ := srv.resolveProxyPass(c, s); to != nil {
				srv.addProxyRoute(l, srv.backendWithRoot(to, s.root), s, s)
				routed = true
			}
		case c.name == "break" ||
			c.name == "set" ||
			c.name == "access_log" ||
			c.name == "expires":
		case strings.Contains(cond, "document_root") && strings.Contains(cond, "-f"): // tests for a maintenance page
			srv.notes.addInfo(d, "for a maintenance page, set maintenance_page; it is served after meshnode stop")
			return routed
		case strings.Contains(cond, "$request_method") && strings.Contains(cond, "OPTIONS"):
			srv.notes.addTodo(d, "OPTIONS requests now reach the app; handle them in the app (Express: cors)")
			return routed
		case strings.Contains(cond, "$http_user_agent") || strings.Contains(cond, "$request_method") || strings.Contains(cond, "referer"):
			srv.notes.addInfo(d, "this condition is not imported, so matching requests reach the app")
			return routed
		default:
			srv.notes.addTodo(d, whyIf)
			return routed
		}
	}
	return routed
}

var hostConditionRE = regexp.MustCompile(`^\$(?:host|http_host)\s*(!?=|!?~\*?)\s*"?'?(\S+?)'?"?$`)

// readHostRedirect reports whether it translated a redirect that is conditional on $host. "apex" is a placeholder for a target of $1.
func (srv *nginxServer) readHostRedirect(d directive, cond, to, code string) bool {
	m := hostConditionRE.FindStringSubmatch(cond)
	target := siteURLRE.FindStringSubmatch(strings.Replace(to, "://$1", "://apex", 1))
	if m == nil || target == nil || httpsUpgradeRE.MatchString(to) {
		return false
	}
	var pattern *regexp.Regexp
	if strings.Contains(m[1], "~") {
		var err error
		if pattern, err = regexp.Compile("(?i)" + m[2]); err != nil {
			return false
		}
	}
	var from []string
	for _, host := range srv.hosts {
		found := strings.EqualFold(host, m[2])
		if pattern != nil {
			found = pattern.MatchString(host)
		}
		if found == !strings.HasPrefix(m[1], "!") {
			from = append(from, host)
		}
	}
	for _, host := range from {
		name := strings.ToLower(target[1])
		if name == "apex" && pattern != nil {
			if found := pattern.FindStringSubmatch(host); len(found) > 1 {
				name = found[1]
			}
		}
		scheme := srv.expandConstants("$scheme")
		if strings.HasPrefix(to, "https") {
			scheme = "https"
		}
		if name != host { // the host serves nothing but the redirect
			srv.sites = append(srv.sites,
				site{hosts: []string{host}, redirectTo: scheme + "://" + name + "/*", redirectCode: cmp.Or(code, "302"), source: d})
			srv.hosts = slices.DeleteFunc(srv.hosts, func(h string) bool { return h == host })
		}
	}
	return true
}
