// Package delivery tests how fast empty servers receive apps with packages of npm.
package delivery
