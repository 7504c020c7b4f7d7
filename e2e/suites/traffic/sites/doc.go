// Package sites tests sites: HTTP, TLS, static files, guards (access rules) and secrets.
package sites
