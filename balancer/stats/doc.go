// Package stats counts requests in a form that can be added up over workers, servers and time.
//
// Concurrency: a Counter and a RouteTable are safe for concurrent use. Requests and Histogram are plain values.
//
// Read histogram.go, requests.go, then pattern.go, routetable.go and route.go.
package stats
