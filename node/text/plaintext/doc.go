// Package plaintext reads texts as editors save them: Windows writes some in UTF-16, or with a mark before the first letter.
//
// Concurrency: Of is pure.
//
// Errors: there are none; what is no such text stays as it is.
package plaintext
