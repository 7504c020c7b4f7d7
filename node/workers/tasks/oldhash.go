package tasks

import (
	"bytes"
	"context"
	"io"
	"strings"

	"meshnode/node/api"
)

// oldHashError is the code with which Node.js 17 and later refuse MD4. Webpack before 5.61 names its files by that hash.
const oldHashError = "ERR_OSSL_EVP_UNSUPPORTED"

// runBuild runs a build's line. A script that has failed for that hash runs again with it allowed; workers do not get the option. An
// operator's own command is not repeated, because it may do more than build.
func (b *build) runBuild(ctx context.Context, dir string, m manager, line string) error {
	stdio, env := b.stdio, b.env
	defer func() { b.stdio, b.env = stdio, env }()
	finder := &textFinder{text: []byte(oldHashError)}
	out := io.MultiWriter(stdio.Out, finder)
	b.stdio = api.Stdio{Out: out, Err: out}
	err := b.runStep(ctx, dir, m, line)
	if err == nil || !finder.found || b.request.App.Bundle.Build != "" {
		return err
	}
	b.say("this bundler needs a hash that Node.js has turned off, so the build runs again with --openssl-legacy-provider")
	b.env = append(env[:len(env):len(env)], "NODE_OPTIONS="+strings.TrimSpace(valueOf(env, "NODE_OPTIONS")+" --openssl-legacy-provider"))
	return b.runStep(ctx, dir, m, line)
}

// textFinder notes whether a text was written, also across two writes.
type textFinder struct {
	text, tail []byte
	found      bool
}

func (f *textFinder) Write(b []byte) (int, error) {
	f.tail = append(f.tail, b...)
	f.found = f.found || bytes.Contains(f.tail, f.text)
	f.tail = bytes.Clone(f.tail[max(0, len(f.tail)-len(f.text)):])
	return len(b), nil
}
