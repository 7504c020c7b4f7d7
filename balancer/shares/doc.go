// Package shares keeps one client from using up a bounded table that all visitors need. A client may take any part of a table while there
// is room, because one address can be an office or a proxy. Once the table is full, the client that holds most gives up its oldest entry.
// A client is an IPv4 address or an IPv6 /64.
//
// Read table.go first, then ranking.go.
//
// Concurrency: a Table is safe for concurrent use. It calls an entry's evict function without its lock, on the newcomer's goroutine.
package shares
