// Package kinds detects a project's kind (Next.js, Go, static site, ...) and returns a Recipe for building and starting it. The deploy and
// init commands and the manual share its table of kinds. DESIGN.md has the rules.
//
// Concurrency: the package is stateless and only reads files.
//
// Errors: messages tell the user what to add to the project.
//
// Read detect.go, table.go, frameworks.go, angular.go, config.go, devserver.go, startscript.go, procfile.go, site.go and
// variables.go. pm2command.go reads the commands of PM2, and pm2.go says what they mean.
package kinds
