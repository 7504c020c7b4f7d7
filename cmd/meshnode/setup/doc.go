// Package setup prepares the machine that it runs on as a server: Node.js, the program, its service and the firewall. It runs as root,
// for "server setup", or as the agent that package servers starts by SSH.
//
// Concurrency: a file lock lets one change of a machine run at a time.
//
// Errors: whole sentences for the operator, without the server's name.
//
// Read machine.go, agent.go, facts.go, service.go, then variables.go, packages.go, probe.go and firewall.go.
package setup
