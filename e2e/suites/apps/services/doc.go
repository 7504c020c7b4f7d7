// Package services tests the examples of docs/services.md and docs/scaling.md with real databases.
package services
