// Package stateful tests that apps with sessions, rooms or files work on several servers with default settings.
package stateful
