// Package address tests the failover of floating addresses, many times and beside keepalived.
package address
