// Package redisinfo reads the reply to the command INFO of Redis and its Sentinel.
//
// Concurrency: it keeps no state.
package redisinfo
