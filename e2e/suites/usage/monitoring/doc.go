// Package monitoring tests request counts, findings (diagnosed problems), events, notifications and the views that show them.
package monitoring
