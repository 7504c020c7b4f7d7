// Package dashboard serves a read-only web page on the operator's machine and fetches the page's data from the cluster.
//
// Concurrency: the handler serves requests concurrently.
//
// Errors: the page says what could not be read. Without any answer, it keeps only the past.
//
// Read snapshot.go (the data shown by the page and by "meshnode top"), source.go (which server answers), routes.go, server.go,
// browser.go, then page/.
package dashboard
