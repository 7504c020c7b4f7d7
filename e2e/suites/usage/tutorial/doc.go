// Package tutorial follows the README on Debian servers with systemd and sshd. The whole manual is in e2e/long/tutorial.
package tutorial
