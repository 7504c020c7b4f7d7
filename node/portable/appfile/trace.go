package appfile

import (
	"bytes"
	"context"
	"encoding/json"
)

// Trace records the results and inputs of the JavaScript app files that Load evaluates. Loads that share a Trace must not overlap.
type Trace struct {
	Exports []any    // Exports holds the full result of each evaluation, as returned by DecodeJSON.
	Files   []string // Files holds the absolute paths of all files that were imported or read.
}

type traceKey struct{}

// WithTrace returns a context that makes Load record into t.
func WithTrace(ctx context.Context, t *Trace) context.Context {
	return context.WithValue(ctx, traceKey{}, t)
}

// tracerScript is prepended to the loader script, and writes the list of files to descriptor 3 after the loader's result. Imported ES
// modules are visible only through the inspector; a Node.js built without it still reports the other files.
const tracerScript = `{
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

// loaderFor returns the JavaScript program that evaluates an app file, with tracing if ctx has a Trace.
func loaderFor(ctx context.Context) string {
	if ctx.Value(traceKey{}) == nil {
		return loader
	}
	return tracerScript + loader
}

func addToTrace(ctx context.Context, output []byte) {
	t, ok := ctx.Value(traceKey{}).(*Trace)
	for d := json.NewDecoder(bytes.NewReader(output)); ok; {
		var part struct {
			Exports json.RawMessage `json:"exports"`
			Files   []string        `json:"files"`
		}
		if d.Decode(&part) != nil { // end of output; Load reports a malformed result
			return
		}
		if exports, err := DecodeJSON(part.Exports); err == nil {
			t.Exports = append(t.Exports, exports)
		}
		t.Files = append(t.Files, part.Files...)
	}
}
