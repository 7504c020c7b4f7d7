package importer

import (
	"slices"
	"strings"
)

// addNginxSettings registers notes for directives that restrict access or change what the app receives, but have no equivalent.
func addNginxSettings(r reasons) {
	const underscores = "request headers with _ in their names are dropped; have clients send them with -, like api-key"
	r.addUnless("underscores_in_headers", "off", reason{why: underscores})
	r.addUnless("ignore_invalid_headers", "on", reason{why: underscores})
	r.addUnless("proxy_pass_request_headers", "on", reason{why: "the app gets the client's headers now; request_headers removes some"})
	r.addUnless("proxy_pass_request_body", "on", reason{why: "the app gets the client's body now; have it ignore that"})
	r.addUnless("proxy_method proxy_set_body", "",
		reason{why: "the app gets the method and the body that the client sent; handle them there"})
	r.addUnless("client_body_in_file_only", "off", reason{why: "bodies are not written to files; have the app read them from the request"})
	r.addUnless("real_ip_header", "X-Forwarded-For proxy_protocol", reason{why: whyRealIP})
	r.addUnless("proxy_redirect", "off default",
		reason{why: "redirects go out as the app makes them; have it use Host and X-Forwarded-Proto"})
	r.addUnless("proxy_cookie_flags", "off", reason{why: "cookies go out as the app sets them; set their flags there"})
	r.addUnless("limit_req_dry_run limit_conn_dry_run", "off",
		reason{why: "the limits are enforced now; take them out if they were a trial"})
	r.addUnless("ntlm", "", reason{why: "clients share the connections to the app, so NTLM does not work; use another kind of login"})
	r.addUnless("ssl_conf_command", "", reason{why: "OpenSSL is not used; see whether this setting kept clients out"})
	r.addUnless("pagespeed concat", "off", reason{why: "responses and files go out as they are; do it in the app"})

	r.addUnless("merge_slashes", "on", reason{why: "//a gets the app and the rules of /a, and reaches the app as it came", info: true})
	r.addUnless("proxy_http_version", "1.1", reason{why: "the app gets requests in HTTP/1.1", info: true})
	r.addUnless("proxy_request_buffering", "off", reason{why: infoStreamed, info: true})
	r.addUnless("proxy_ignore_client_abort", "off", reason{why: "a request may be cut off when its client leaves", info: true})
	r.addUnless("proxy_bind", "off",
		reason{why: "the source address cannot be chosen; the app finds the client's in X-Real-IP", info: true})
	r.addUnless("real_ip_recursive", "on", reason{why: "X-Forwarded-For is read back to the last address that is not trusted", info: true})
	r.addUnless("ssl_ciphers ssl_ecdh_curve", "auto", reason{why: infoCiphers, info: true})
	r.addUnless("auth_delay", "0 0s", reason{why: "a wrong password is answered without this delay; rate_limit slows guessing", info: true})

	r.addUnless("disable_symlinks", "off", reason{why: "links are followed as the app's user; remove them from root", unenforced: true})
	r.addUnless("valid_referers", "", reason{why: "requests with any Referer are answered; check it in the app", unenforced: true})
	r.addUnless("modsecurity", "off", reason{why: "requests are not searched for attacks; a proxy in front can do that", unenforced: true})
}

// reasonFromArgs returns the reason for a directive whose note depends on all of its arguments, and false for other directives.
func reasonFromArgs(d directive) (reason, bool) {
	has := func(word string) bool { return slices.Contains(d.args, word) }
	switch d.name {
	case "ssl_protocols":
		if !has("TLSv1.2") && has("TLSv1.3") {
			return reason{why: whyTLS12, unenforced: true}, true
		}
		if len(d.args) != 2 || !has("TLSv1.2") || !has("TLSv1.3") {
			return reason{why: "TLS 1.2 and 1.3 are accepted, and no other versions", info: true}, true
		}
		return reason{}, true
	case "index":
		if !has("index.html") && !strings.Contains(d.arg(0), ".php") { // fastcgi_pass has its own note
			return reason{why: "the page of a folder is index.html; rename the file"}, true
		}
		return reason{}, true
	}
	return reason{}, false
}
