// Package sim is a discrete-event simulator of load balancing in clusters of 4 to 1,000 nodes. Each node has a real Balancer, picks and
// releases targets as the data path does, and gets delayed load reports from its peers. For comparison, an oracle places the same arrivals
// and work in the cluster's shortest queue, with perfect knowledge and no forwarding delay.
//
// It is not the data path: a forward takes a constant time, and costs no CPU. Runs with the same seed are the same. What a policy knows of service
// times it has measured itself, on connections that end in the simulation.
//
// Concurrency: a run is for one goroutine; different runs have nothing in common.
//
// Read cell.go (what is run), events.go (what happens when), server.go (workers), world.go (one run), reports.go (load reports), place.go (the
// shipped code), oracle.go (the ideal policy), figures.go (what comes out), cells.go and row.go (bounds and results).
package sim
