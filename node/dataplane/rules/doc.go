// Package rules says for each part of a site what the configuration has an operator change about its requests, in the terms of the engine that serves them.
//
// It is pure: the caller hands in files, passwords and limits.
//
// Concurrency: plain functions over plain values.
//
// Reading order: parts.go (which parts a site has, and what holds there), rules.go (what the engine is told).
package rules
