// Package sqldump reads the SQL that pg_dump writes, without what ties it to the server that it came from.
//
// Read in this order: read.go, split.go, statement.go, providers.go.
//
// Concurrency: it has no state.
package sqldump
