// Package setup turns the local machine into a server: it installs Node.js, meshnode and its service, and opens the firewall. It runs as
// root, either for "server setup" or as the agent, a temporary process that package servers starts and calls over SSH.
//
// Concurrency: a file lock serializes changes to the machine.
//
// Errors: complete sentences for the operator, without the server's name.
//
// Read machine.go, agent.go, facts.go, service.go, then variables.go, packages.go, probe.go and firewall.go. database.go passes the calls
// for databases on to package dbsetup. Both run programs through package system.
package setup
