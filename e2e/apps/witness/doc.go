// Command witness is the program of the random test that is no Node.js: it serves HTTP on the socket that it inherits (LISTEN_FDS) or on the port in PORT, answers
// datagrams there with DATAGRAMS=1, and is a job that ends after WORK. It answers like the app beside it for Node.js. With NOTES it may run only once in the cluster: it holds a
// lock in that folder, and notes there each beginning, and each beginning beside another one.
//
// Concurrency: that of net/http; requests share nothing.
//
// Errors: what cannot be opened ends it with code 1.
package main
