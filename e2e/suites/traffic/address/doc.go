// Package address tests floating addresses: which server holds one, and when it moves.
package address
