package appfile

import (
	"bytes"
	"context"
	"encoding/json"
)

// Trace collects what Node.js saw while Load evaluated JavaScript files. Calls of Load that share one must not overlap.
type Trace struct {
	Exports []any    // Exports has the whole result of each evaluation, in the form of DecodeJSON.
	Files   []string // Files are the absolute paths of what the evaluations imported or read.
}

type traceKey struct{}

// WithTrace returns a context with which Load adds to t.
func WithTrace(ctx context.Context, t *Trace) context.Context {
	return context.WithValue(ctx, traceKey{}, t)
}

// tracer runs before loader, and writes the list of files behind the loader's answer. Only the inspector knows which
// ES modules were imported; a Node.js without one still reports the rest.
const tracer = `{
const fs = require('fs'), path = require('path'), url = require('url'), files = new Set();
const add = (name) => { try { files.add(/^file:/.test(name) ? url.fileURLToPath(String(name)) : path.resolve(name)); } catch {} };
for (const [owner, name] of [[fs, 'readFileSync'], [fs, 'readFile'], [fs.promises, 'readFile'], [process, 'loadEnvFile']]) {
  const read = owner[name];
  if (read) owner[name] = function (...args) { add(args[0] === undefined ? '.env' : args[0]); return read.apply(this, args); };
}
require('module').syncBuiltinESMExports();
process.on('exit', () => {
  Object.keys(require.cache).forEach(add);
  try {
    const session = new (require('inspector').Session)();
    session.connect();
    session.on('Debugger.scriptParsed', (m) => m.params.url.startsWith('file:') && add(m.params.url));
    session.post('Debugger.enable');
    session.disconnect();
  } catch {}
  let b = Buffer.from(JSON.stringify({ files: [...files].filter((f) => !f.includes('/node_modules/')) }));
  while (done && b.length) b = b.subarray(fs.writeSync(3, b)); // done is the loader's: its answer has to come first
});
}`

// loaderFor returns the program that evaluates a file.
func loaderFor(ctx context.Context) string {
	if ctx.Value(traceKey{}) == nil {
		return loader
	}
	return tracer + loader
}

// addToTrace adds the output of an evaluation to the context's Trace, if there is one.
func addToTrace(ctx context.Context, output []byte) {
	t, ok := ctx.Value(traceKey{}).(*Trace)
	for d := json.NewDecoder(bytes.NewReader(output)); ok; {
		var part struct {
			Exports json.RawMessage `json:"exports"`
			Files   []string        `json:"files"`
		}
		if d.Decode(&part) != nil { // the end; Load reports an answer that is broken
			return
		}
		if exports, err := DecodeJSON(part.Exports); err == nil {
			t.Exports = append(t.Exports, exports)
		}
		t.Files = append(t.Files, part.Files...)
	}
}
