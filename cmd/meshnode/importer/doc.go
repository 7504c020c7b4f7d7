// Package importer converts an NGINX or Caddy configuration into an app file (meshnode.yaml). It only reads files and returns text. It
// knows what a directive means for an app, but not how meshnode serves the app. Neither format contains an app's command, so the user must
// fill in that line before the file is valid.
//
// A site is a set of host names with routes. A route sends a path to a backend: a program or a directory of files. A note reports a
// directive that has no equivalent; only directives listed as harmless are dropped without one. A guard is an access rule.
//
// Guards fail closed: a guard is either translated, or its location denies all clients. If the paths cannot be expressed exactly, the guard
// covers more paths than the original. A lost restriction that names no clients, such as a TLS version, is listed at the top of the file.
//
// The package has its own parsers: gonginx ignores everything after an extra brace and reports a block at its last line, and Caddy's parser
// depends on all of Caddy.
//
// Concurrency: plain functions over plain values.
//
// Errors: parsing stops at the first syntax error and reports its line; the user must fix the configuration first.
//
// Read import.go (entry point), read.go (files and directives), nginxfile.go and caddyfile.go (parsers), then sites.go and rules.go (the
// common model). NGINX directives are translated in nginx.go, nginxserver.go, nginxlocation.go, nginxregexp.go, nginxrules.go,
// nginxredirects.go, nginxif.go and nginxdirectives.go; Caddy directives in caddy.go, caddyrules.go and caddyproxy.go. Continue with
// notes.go, then apps.go, redirects.go and names.go (sites to apps) and yaml.go (output). The difficult guards are in nginxguards.go,
// caddyguards.go and conflicts.go, and settings without an equivalent in nginxsettings.go and caddysettings.go.
package importer
