// Package cli tests the command line: app files, rights, contexts, messages, doctor, and the commands of the manual.
package cli
