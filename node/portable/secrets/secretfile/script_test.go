package secretfile

import (
	"strings"
	"testing"
)

func TestValuesOfExpressions(t *testing.T) {
	const prelude = "const pw = 'b', o = { pw, e: process.env.E }, list = [pw]; "
	for want, all := range map[bool][]string{
		true: {"x ?? pw", "pw || x", "x && pw", "x ? y : pw", "x > 1 ? pw : y", "await pw", "o?.pw", "o?.['pw']", "o[x]", "list[0]",
			"list.join('')", "(x, pw)", "String(pw)", "pw.trim()", "(() => pw)()", "x + pw", "pw + x", "1234", "`a${pw}`",
			"({ ...o }).pw", "({ [x]: pw })[y]", "Object.freeze(o).pw", "(x = pw)", "/* ' */ pw", "x / 2 || pw", "/[/']/.test(x) || pw"},
		false: {"pw && x", "pw === x", "pw in x", "pw ? x : y", "o.e", "o['e']", "o.missing", "(pw, x)", "read(pw)", "'a' + x + 'c'",
			"`a${x}c`", "(() => { pw })()", "/b/", "x /* || pw */", "x // || pw\n", "({ ...o, pw: x }).e"},
	} {
		for _, expression := range all {
			text := prelude + "module.exports = { apps: [{ script: 'a.js', secret_env: { A: " + expression + " } }] }"
			if got := len(PlainSecretFiles("a.config.js", []byte(text), nil)) > 0; got != want {
				t.Errorf("%s: holds a secret: got %v, want %v", expression, got, want)
			}
		}
	}
}

func TestImportsAndExports(t *testing.T) {
	for _, tt := range []struct{ imports, exports, want string }{
		{"import A from './k'", "export default 'b'", "/p/k.js"},
		{"import A from './k'", "const v = 'b'; export { v as default }", "/p/k.js"},
		{"import { x, A } from './k'", "const v = 'b'; export { v as A }", "/p/k.js"},
		{"import { A } from './k'", "export const A = 'b'; export default { host: x, port: y }", "/p/k.js"},
		{"import { A } from './k'", "export const A = 'b'; export default { port: y }", "/p/k.js"},
		{"import * as k from './k'; const A = k.v", "export let v = 'b'", "/p/k.js"},
		{"const { v: A } = await import('./k.js')", "exports.v = 'b'", "/p/k.js"},
		{"const { x = 1, A } = require('./k')", "module.exports.A = 'b'", "/p/k.js"},
		{"const { A } = require('./k')", "exports.A = x; exports.B = 'b'", ""},
		{"const A = require('k')", "module.exports = 'b'", ""},
		{"const A = require('./k') || require('./k')", "module.exports = x || 'b'", "/p/k.js"},
		{"require('./k'); const A = process.env.A || 'b'", "", "/p/a.config.js"},
		{"const A = require('./dir').A", "", "/p/dir/index.json"},
		{"const A = readFileSync(path.resolve(__dirname, 'dir', 'index.json')).A", "", "/p/dir/index.json"},
		{"const A = JSON.parse(readFileSync('dir/index.json')).B", "", ""},
		{"const A = readFileSync('/k.js')", "b", ""},
		{"const A = readFileSync(path.join(__dirname, x, 'k.js'))", "b", ""},
		{strings.Repeat("{ f(x, [y]) }", 2*maxDepth) + "; const A = 'b'", "", "/p/a.config.js"},
		{"}) const A = 'b'", "", "/p/a.config.js"},
	} {
		read := readFrom(map[string]string{"/p/k.js": tt.exports, "/p/dir/index.json": `{"A":"b"}`})
		text := tt.imports + "; module.exports = { apps: [{ script: 'a.js', secret_env: { A } }] }"
		if got := strings.Join(PlainSecretFiles("/p/a.config.js", []byte(text), read), " "); got != tt.want {
			t.Errorf("%.80s with %q: got %q, want %q", tt.imports, tt.exports, got, tt.want)
		}
	}
}
