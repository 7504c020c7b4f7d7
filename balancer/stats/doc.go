// Package stats counts HTTP requests in a form that can be summed over workers, servers and time. A route is a method and a path pattern,
// such as "GET /users/:id".
//
// Concurrency: Counter and RouteTable are safe for concurrent use. Requests and Histogram are plain values.
//
// Read histogram.go, requests.go, then pattern.go, routetable.go and route.go.
package stats
