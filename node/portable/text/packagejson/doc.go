// Package packagejson decodes package.json as leniently as npm does.
//
// Concurrency: all functions are pure.
//
// Errors: only text that is not a JSON object is an error.
package packagejson
