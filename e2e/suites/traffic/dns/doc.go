// Package dns tests the cluster as the name server of its own name, behind Unbound and BIND.
package dns
