// Package system runs the programs that set a server up, such as apt-get and systemctl, and holds ports open for connectivity tests.
//
// Concurrency: all methods are safe for concurrent use, if Runner.Report is.
//
// Errors: complete sentences for the operator, without the server's name.
//
// Read runner.go, apt.go, then ports.go.
package system
