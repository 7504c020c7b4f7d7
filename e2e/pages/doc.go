// Package pages tests that open pages keep working during and after a deploy.
package pages
