package importer

import (
	"slices"
	"strings"

	"meshnode/store/spec"
)

// Caddy settings that neither restrict access nor change what the app receives. All others are translated or get a note.
const (
	harmlessGlobals = `debug order storage storage_clean_interval admin persist_config log grace_period shutdown_delay metrics default_sni
		fallback_sni local_certs skip_install_trust key_type renew_interval cert_lifetime ocsp_interval ocsp_stapling renewal_window_ratio
		preferred_chains pki events`
	harmlessServerOpts = `name timeouts keepalive_interval keepalive_idle keepalive_count 0rtt trace metrics enable_full_duplex
		log_credentials trusted_proxies_strict`
	harmlessTransportOpts = `read_buffer write_buffer max_response_header dial_timeout dial_fallback_delay expect_continue_timeout resolvers
		write_timeout keepalive keepalive_interval keepalive_idle_conns keepalive_idle_conns_per_host compression`
	harmlessProxyOpts = `lb_retries lb_try_duration lb_try_interval lb_retry_match fail_duration fail_timeout max_fails unhealthy_status
		unhealthy_latency flush_interval response_buffers buffer_responses max_buffer_size stream_timeout stream_close_delay verbose_logs
		transparent websocket`
	harmlessFileOpts = "precompressed disable_canonical_uris"
)

func hasWord(list, word string) bool { return slices.Contains(strings.Fields(list), word) }

func (c *caddyImporter) readServerOptions(servers directive) {
	for _, d := range servers.block {
		switch {
		case d.name == "trusted_proxies" && d.arg(0) == "static" && len(parseNetworks(d.restArgs())) >= max(1, len(d.restArgs())):
			c.trustedProxies = append(c.trustedProxies, parseNetworks(d.restArgs())...)
		case d.name == "trusted_proxies":
			c.notes.addTodo(d, "add the addresses of these proxies to trusted_proxies in the app file")
		case d.name == "client_ip_headers":
			if !slices.Equal(d.args, []string{"X-Forwarded-For"}) {
				c.notes.addTodo(d, whyRealIP)
			}
		case d.name == "listener_wrappers":
			c.notes.addTodo(d, "if proxies send a PROXY protocol header, set proxy_protocol: true and trusted_proxies in the app file")
		case d.name == "protocols":
			c.notes.addInfo(d, "clients may use HTTP/1.1 and HTTP/2")
		case d.name == "max_header_size":
			c.notes.addInfo(d, "request headers are limited to 64 KiB")
		case d.name == "strict_sni_host":
			c.notes.addInfo(d, "the TLS server name must match the host only for sites with client_ca")
		case !hasWord(harmlessServerOpts, d.name):
			c.notes.addTodo(d, whyUnknown)
		}
	}
}

func (s *caddySite) readTransport(d directive, r *rules) {
	if d.arg(0) != "http" {
		s.notes.addTodo(d, whyProtocol)
		return
	}
	for _, c := range d.block {
		switch {
		case strings.HasPrefix(c.name, "tls"):
			s.notes.addTodo(d, whyPlainHTTP)
		case c.name == "response_header_timeout" || c.name == "read_timeout":
			if limit, ok := parseSeconds(c.arg(0)); ok && limit > spec.DefaultResponseSeconds {
				r.timeout = limit
			}
		case c.name == "proxy_protocol":
			s.notes.addTodo(c, "the app gets no PROXY protocol header; have it read X-Real-IP")
		case c.name == "versions":
			if !slices.Equal(c.args, []string{"1.1"}) {
				s.notes.addTodo(c, "the app gets requests over HTTP/1.1; if it needs HTTP/2, set protocol: grpc")
			}
		case c.name == "max_conns_per_host":
			s.notes.addTodo(c, whyMaxConnections)
		case !hasWord(harmlessTransportOpts, c.name):
			s.notes.addTodo(c, whyUnknown)
		}
	}
}

// readRequestHeader skips values that meshnode sends by default, and removes identity headers so that clients cannot forge them.
func (s *caddySite) readRequestHeader(d directive, to *headerChanges, line []string) {
	if len(line) == 0 {
		return
	}
	name, value := strings.TrimLeft(line[0], "+-"), strings.Join(line[1:], " ")
	lower := strings.ToLower(name)
	defaults := map[string]string{
		"host": "{host} {hostport}", "x-forwarded-host": "{host} {hostport}", "x-forwarded-proto": "{scheme}",
		"x-forwarded-port": "{port} {server_port}", "x-real-ip": "{remote} {remote_host} {client_ip} {remote.host}",
		"x-forwarded-for": "{remote} {remote_host} {client_ip} {remote.host}",
		"connection":      "{>Connection} {header.Connection}", "upgrade": "{>Upgrade} {header.Upgrade}",
	}
	values, hasDefault := defaults[lower]
	switch {
	case hasWord(values, strings.Replace(value, "{http.request.", "{", 1)):
	case hasDefault &&
		(value == "" || strings.Contains(value, "{") || !isValidHeader(name, value, true)):
		s.notes.addTodo(d, "meshnode sets %s itself; check whether the app needs this value instead", excerptOf(name))
	case !isValidHeader(name, strings.ReplaceAll(value, "{", ""), true):
		s.notes.addTodo(d, whyFixedHeader)
	default:
		s.readHeaderChange(d, to, line)
		if (value == "" && !strings.Contains(name, "*")) || isIdentity(value) {
			to.set(name, "")
		}
	}
}

func (s *caddySite) readRequestBody(d directive, addOverlay func(func(*rules))) {
	for _, c := range d.block {
		switch n, ok := parseSize(c.arg(0)); {
		case c.name != "max_size":
			s.notes.addTodo(c, "the request body reaches the app unchanged; handle it in the app")
		case ok:
			addOverlay(func(r *rules) { r.maxBody = n })
		default:
			s.notes.addUnenforced(c, "set this size as max_body in the app file")
		}
	}
}
