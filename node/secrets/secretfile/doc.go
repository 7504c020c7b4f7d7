// Package secretfile tells which files of a project are private: app files, password files, private keys, and what programs read their
// environment from. Sites do not serve them, and deploy leaves out those with plain values of secret variables or passwords.
//
// A name decides where it is sure. Other files are parsed, JSON and YAML by the parsers of package appfile, so that a site's own data and
// public certificates are served. JavaScript is never run here: a reader follows its literals, variables and imports.
//
// Concurrency: all functions are pure, but for the ReadFunc that they are given.
//
// Errors: there are none; what is not recognized counts as no secret.
//
// Read names.go, contents.go (the questions, and which parser reads a file), apps.go (what an app and a secret are in parsed data),
// evaluated.go (values that Node.js computed), then tokens.go, script.go and expressions.go (JavaScript).
package secretfile
