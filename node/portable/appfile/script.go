package appfile

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/node/host/processes/tool"
	"meshnode/node/portable/config"
)

// scriptTime is how long a JavaScript file may take to say what it exports.
const scriptTime = 20 * time.Second

// loader imports the file named by its argument and writes what it exports to descriptor 3, or where and why it failed. Standard output
// stays the file's own. A regular expression, which JSON has no form for, is written as a text between slashes.
// A user whose password is undefined stays as null: without users, the site would be open. So does an undefined secret.
// A max_restarts of Infinity is written as a text too, because null would mean the default.
const loader = `
const fs = require('fs'), url = require('url'), file = process.argv[1];
process.argv.splice(1, 1, 'meshnode', 'start', file); // some files look for --env themselves
let done = false;
const answer = (v) => { if (done) return; done = true; let b = Buffer.from(JSON.stringify(v)); while (b.length) b = b.subarray(fs.writeSync(3, b)); process.exit(0); };
const fail = (e) => {
  const stack = String((e && e.stack) || e), message = String((e && e.message) || e).split('\n')[0];
  const names = [file, href], lines = stack.split('\n');
  let line = 0;
  for (const l of lines) for (const n of names) {
    const at = l.indexOf(n + ':');
    if (!line && at >= 0) line = parseInt(l.slice(at + n.length + 1), 10) || 0;
  }
  answer({ error: (e && e.name && e.name !== 'Error' ? e.name + ': ' : '') + message, line });
};
const keepUsers = (k, x) => (/^(basic[_-]?auth|secret[_-]?env)$/i.test(k) && x && x.constructor === Object
  ? Object.fromEntries(Object.entries(x).map(([k, v]) => [k, v ?? null])) : x);
process.on('uncaughtException', fail);
process.on('unhandledRejection', fail);
process.on('exit', () => { if (!done) fs.writeSync(3, JSON.stringify({ error: 'it exits before exporting anything', line: 0 })); });
const href = url.pathToFileURL(file).href, ending = require('path').extname(file);
const load = async () => { // import knows its endings in lower case only
  if (ending === ending.toLowerCase()) return import(href);
  if (ending.toLowerCase() !== '.mjs') return { default: require(file) };
  const hook = 'export const load = (u, c, next) => next(u, /[.]mjs$/i.test(u) ? { ...c, format: "module" } : c)';
  require('module').register('data:text/javascript,' + encodeURIComponent(hook));
  return import(href);
};
load().then(async (m) => {
  const v = await ('default' in m ? m.default : m);
  if (typeof v === 'function') return answer({ error: 'it exports a function; export the object that the function returns', line: 0 });
  const plain = JSON.stringify(v, (k, x) => (x instanceof RegExp || (x === Infinity && /^max_?restarts$/i.test(k)) ? String(x) : keepUsers(k, x)));
  if (plain === undefined) return answer({ error: 'it exports nothing', line: 0 });
  answer({ exports: JSON.parse(plain) });
}).catch(fail);
`

// parseScript has the user's own Node.js evaluate a JavaScript file.
func (f *file) parseScript(ctx context.Context) (value, error) {
	program := f.Node
	if program == "" {
		program = "node"
	}
	path, err := programs{Dir: f.Dir, Environ: f.Environ}.lookPath(program)
	if err != nil {
		return value{}, fmt.Errorf("%s is needed to read a JavaScript file, and is not in PATH; install Node.js, or write the file as JSON or YAML", program)
	}
	answer, err := tool.Evaluate(ctx, tool.Evaluation{
		Command: append([]string{path, "-e", loaderFor(ctx), "--", f.Path}, f.typed()...),
		Dir:     f.evaluatedIn, Env: withoutKey(f.Environ), Time: scriptTime, Size: maxBytes,
	})
	switch {
	case errors.Is(err, tool.ErrEvaluation):
		reason, _, _ := strings.Cut(err.Error(), ": "+tool.ErrEvaluation.Error())
		return value{}, errors.New(strings.Replace(reason, path, "it", 1))
	case err != nil:
		return value{}, err
	}
	f.evaluated = true
	addToTrace(ctx, answer.Result)
	if f.Output != nil {
		if _, err := f.Output.Write(append(answer.Out, answer.Err...)); err != nil {
			return value{}, fmt.Errorf("pass on what the file prints: %w", err)
		}
	}
	return scriptValue(answer)
}

// typed are the flags of the command line that PM2's users may read in their files.
func (f *file) typed() (out []string) {
	if env := cmp.Or(f.Env, f.common); env != "" {
		out = append(out, "--env", env)
	}
	if len(f.Only) > 0 {
		out = append(out, "--only", strings.Join(f.Only, ","))
	}
	return out
}

// withoutKey leaves the cluster key out, which is no business of the file's.
func withoutKey(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(kv string) bool { return strings.HasPrefix(kv, config.EnvPrefix+"KEY=") })
}

// scriptValue reads what the loader wrote.
func scriptValue(answer tool.Answer) (value, error) {
	var head struct {
		Error string `json:"error"`
		Line  int    `json:"line"`
	}
	d := json.NewDecoder(bytes.NewReader(answer.Result)) // what follows the first answer does not count
	var first json.RawMessage
	if err := d.Decode(&first); err != nil {
		return value{}, fmt.Errorf("it ended with exit code %d and exported nothing%s", answer.Code, lastLine(answer.Err))
	}
	if err := json.Unmarshal(first, &head); err == nil && head.Error != "" {
		return value{}, &syntaxError{head.Line, errors.New(head.Error)}
	}
	whole, err := parseJSON(first)
	if err != nil {
		return value{}, err
	}
	v, _ := whole.get("exports")
	return v.unplaced(), nil
}

func lastLine(out []byte) string {
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if last := lines[len(lines)-1]; last != "" {
		return ": " + clip(last)
	}
	return ""
}

// unplaced is v without lines: those of the loader's answer say nothing to anybody.
func (v value) unplaced() value {
	v.line = 0
	for i := range v.list {
		v.list[i] = v.list[i].unplaced()
	}
	for i := range v.keys {
		v.keys[i].line = 0
		v.keys[i].value = v.keys[i].value.unplaced()
	}
	return v
}
