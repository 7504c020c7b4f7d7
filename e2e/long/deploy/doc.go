// Package deploy tests how fast empty servers receive apps with packages of npm.
package deploy
