// Command shop is the demo's app: an ordinary web server, which listens on the port in PORT and knows nothing of meshnode. It reads its
// products, pages and banner from the working folder, which is a copy of the folder "project".
//
// Its search is slow and its coupons fail, so that the dashboard has something to find.
//
// Concurrency: that of net/http. Requests share only what was read at the start; a visitor's cart is in a cookie.
//
// Errors: a file that cannot be read ends it with code 1, before it listens.
//
// Read main.go (start and stop), routes.go (pages), cart.go, live.go (the WebSocket).
package main
