// Package address tests floating addresses: who holds one, and when it moves.
package address
