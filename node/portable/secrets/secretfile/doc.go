// Package secretfile detects the private files of a project: app files, password files, private keys and .env
// files. Sites do not serve them, and deploy omits the ones that hold secret variables or passwords in clear text.
//
// Some file names are conclusive. Other files are parsed, JSON and YAML by package appfile, so that a site's own data and public
// certificates are still served. JavaScript is never executed here: its literals, variables and imports are analyzed statically.
// Node.js evaluates only the app file of a deploy. Without this analysis, a site would serve the secrets.json that a script in its folder
// imports, and a deploy would upload that of any second app file.
//
// Concurrency: all functions are pure, apart from calling the ReadFunc that they are given.
//
// Errors: there are none; unrecognized content is treated as not secret.
//
// Read names.go, contents.go (entry points and choice of parser), apps.go (finding apps and secrets in parsed data), evaluated.go (values
// that Node.js computed), then tokens.go, script.go and expressions.go (JavaScript).
package secretfile
