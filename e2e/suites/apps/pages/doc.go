// Package pages tests that pages open in a browser keep working during and after a deploy.
package pages
