// Package dashboard serves a read-only web page on the operator's machine and fetches the page's data from the cluster.
//
// Concurrency: the handler serves requests concurrently.
//
// Errors: cluster errors are sent to the page, which shows them above the last data it received.
//
// Read snapshot.go (the data shown by the page and by "meshnode top"), server.go, browser.go, then page/.
package dashboard
