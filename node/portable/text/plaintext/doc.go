// Package plaintext converts text files to plain UTF-8. Windows editors save some as UTF-16 or with a byte order mark.
//
// Concurrency: ToUTF8 is pure.
//
// Errors: there are none; other input is returned unchanged.
package plaintext
