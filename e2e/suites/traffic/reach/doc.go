// Package reach tests that every server reaches every worker: beyond the peers that it follows, through a stall, and short of ports.
package reach
