// Package sites tests sites: HTTP, TLS, files, guards and secrets.
package sites
