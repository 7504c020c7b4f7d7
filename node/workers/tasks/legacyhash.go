package tasks

import (
	"bytes"
	"context"
	"io"
	"strings"

	"meshnode/node/portable/api"
)

// md4ErrorCode is printed when Node.js 17 or later rejects MD4, which webpack before 5.61 uses for file names.
const md4ErrorCode = "ERR_OSSL_EVP_UNSUPPORTED"

// runBuild runs a build command. If a package script fails because of MD4, it is retried with MD4 enabled for the build only. An operator's
// custom command is not retried, because it may have side effects.
func (b *build) runBuild(ctx context.Context, dir string, m pkgManager, line string) error {
	stdio, env := b.stdio, b.env
	defer func() { b.stdio, b.env = stdio, env }()
	finder := &textFinder{text: []byte(md4ErrorCode)}
	out := io.MultiWriter(stdio.Out, finder)
	b.stdio = api.Stdio{Out: out, Err: out}
	err := b.runShell(ctx, dir, m, line)
	if err == nil || !finder.found || b.request.App.Bundle.Build != "" {
		return err
	}
	b.printLine("this bundler needs a hash that Node.js has turned off, so the build runs again with --openssl-legacy-provider")
	b.env = append(env[:len(env):len(env)], "NODE_OPTIONS="+strings.TrimSpace(getEnv(env, "NODE_OPTIONS")+" --openssl-legacy-provider"))
	return b.runShell(ctx, dir, m, line)
}

// textFinder is a writer that detects text in its input, even across writes.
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
