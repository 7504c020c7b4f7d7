// Package passwords hashes basic auth passwords, and verifies hashes made by htpasswd, openssl and crypt. Apps store only hashes.
//
// Concurrency: the functions are stateless. Hashing deliberately takes tens of milliseconds, so never call them from an event loop.
//
// Read passwords.go (hashes), then app.go (an app's passwords).
package passwords
