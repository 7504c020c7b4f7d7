// Package browser drives Chromium on a host of the lab, for tests of the dashboard.
//
// Concurrency: one goroutine uses a Page.
package browser
