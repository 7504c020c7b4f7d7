// Package address keeps each floating IP address of the cluster on one server. The servers elect an owner using only ARP and IPv6 neighbour
// discovery, and the kernel removes an address that its owner stops renewing. See DESIGN.md.
//
// A probe is an ARP request or neighbour solicitation for the address; bids, claims and heartbeats are all tagged probes. A penalty rates
// how badly a server can serve the apps. A foreign machine is a host outside the cluster.
//
// Read election.go, owner.go and handover.go first, then manager.go, step.go and floating.go. packet.go and the Linux files talk to the
// network and the kernel; summary.go combines the servers' reports.
//
// Concurrency: Run owns the elections and sockets; any goroutine may call the other methods of Manager.
package address
