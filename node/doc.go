// Package node starts, connects and stops the components of a server's meshnode process. It opens the peer port, the configuration, the
// data plane and gossip in that order, and closes them in reverse.
//
//	      operators, peers                        clients
//	             |                                   |
//	         control ----------------------> dataplane -> balancer, proxy, supervisor
//	        /   |    \                       ^       ^
//	leader     join    workers --------------+       |
//	     \      |      /     (how many, which release)
//	      +- cluster -+------------------------------+
//	            |
//	     mesh, store, mux
//
// An arrow is an import: a package knows nothing of those above it. What a package decides stands in its doc.go.
//
// Concurrency: Run blocks and owns every goroutine below it. Callbacks of lower layers only hand over.
//
// Errors: Run returns one error, in words for the operator, with the remedy where there is one.
//
// Read node.go (start and stop), store.go and gossip.go (configuration and members), addresses.go (floating addresses),
// visitors.go (DNS and health), reports.go (load), serve.go (who
// is answered where), socket.go (the control socket), upgrade.go (another binary takes over), greeting.go, then metrics.go. DESIGN.md has the why.
package node
