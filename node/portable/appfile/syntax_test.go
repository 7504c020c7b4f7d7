package appfile

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestSyntaxErrorsNameTheirCause(t *testing.T) {
	const app = "apps:\n  - name: api\n    script: server.js\n"
	dir := place(t)
	for _, c := range []struct{ name, source, want string }{
		{"a.yaml", "apps:\n\t- script: server.js\n", ":2: this line is indented with a tab"},
		{"a.yaml", "apps:\n  -\tscript: server.js\n", ":2: a tab follows the dash"},
		{"a.yaml", app + "\tinstances: 2\n", ":4: this line is indented with a tab"},
		{"a.yaml", app + "  \tinstances: 2\n", ":4: this line is indented with a tab"},
		{"a.yaml", "apps:\r\n\t- script: server.js\r\n", ":2: this line is indented with a tab"},
		{"a.yaml", "apps:\r\t- script: server.js\r", ":2: this line is indented with a tab"},
		{"a.yaml", app + "    build: |\n      a\n      \tb\n    hosts: [*.a.test]\n", ":7: a value that begins with * needs quotes"},
		{"a.yaml", strings.ReplaceAll(app, " ", "\u00a0"), ":2: this line has a no-break space (U+00A0)"},
		{"a.yaml", strings.ReplaceAll(app, "  ", "\u00a0 "), ":2: this line has a no-break space (U+00A0)"},
		{"a.yaml", app + "\u00a0\u00a0\u00a0\u00a0instances: 2\n", ":4: this line has a no-break space"},
		{"a.yaml", app + "    instances:\u00a02\n", ":4: this line has a no-break space"},
		{"a.yaml", app + "    instances: 2\u00a0\n", ":4: this line has a no-break space"},
		{"a.yaml", app + "    cwd: .\u00a0# here\n", ":4: this line has a no-break space"},
		{"a.yaml", "apps:\n  - script:\u00a0server.js\n", ":2: this line has a no-break space"},
		{"a.yaml", app + "    \u200binstances: 2\n", ":4: this line has an invisible character (U+200B)"},
		{"a.yaml", app + "\u3000\u3000instances: 2\n", ":4: this line has an unusual space (U+3000)"},
		{"a.json", "{\n\u200b\"script\": \"server.js\"}", ":2: this line has an invisible character (U+200B)"},
		{"a.yaml", "```yaml\n" + app + "```\n", ":1: this line is a Markdown code fence"},
		{"a.yaml", app + "```\n", ":4: this line is a Markdown code fence"},
		{"a.yaml", "Here is the file:\n\n~~~\n" + app + "~~~\n", ":3: this line is a Markdown code fence"},
		{"a.json", "```json\n{\"script\": \"server.js\"}\n```\n", ":1: this line is a Markdown code fence"},
		{"a.yaml", "", ": the file is empty"},
		{"a.yaml", "\ufeff \n\t\n", ": the file is empty"},
		{"a.json", "\n", ": the file is empty"},
		{"a.config.js", "", ": the file is empty"},
		{"a.yaml", "# apps:\n#  - script: server.js\n", ": the file has only comments"},
		{"a.yaml", "---\n# later\n", ": the file has only comments"},
		{"a.json", "// later\n/* much */", ": the file has only comments"},
		{"a.yaml", app + "    cwd: “sub”\n", ":4: this line has typographic quotes"},
		{"a.yaml", app + "    args: [‘a, b’]\n", ":4: this line has typographic quotes"},
		{"a.yaml", app + "    args: “a: b”\n", ":4: this line has typographic quotes"},
		{"a.json", "{\n“script”: “server.js”}", ":2: this line has typographic quotes"},
		{"a.yaml", strings.Replace(app, "-", "–", 1), ":2: this line begins with a typographic dash or a bullet"},
		{"a.yaml", "apps:\n  – script: server.js\n", ":2: this line begins with a typographic dash or a bullet"},
		{"a.yaml", app + "    hosts:\n      - *.example.com\n", ":5: a value that begins with * needs quotes"},
		{"a.yaml", app + "    cron_restart: */5 * * * *\n", ":4: a value that begins with * needs quotes"},
		{"a.yaml", app + "    args: \"say “hi”\"\n    hosts: *.a.test\n", ":5: a value that begins with * needs quotes"},
		{"a.yaml", app + "    env: *shared\n", ":4: a value that begins with * needs quotes"},
		{"a.yaml", app + "    cron_restart: @daily\n", ":4: a value that begins with @ needs quotes"},
		{"a.yaml", app + "    env: { A: !secret }\n", ":4: a value that begins with ! needs quotes"},
		{"a.yaml", app + "    env:\n      A: &x7\n", ":5: a value that begins with & needs quotes"},
		{"a.yaml", app + "    cwd: {{ dir }}\n", ":4: a key must be a plain word; fill in a placeholder"},
		{"a.yaml", app + "    name: web\n", `:4: "name" is given on line 2 already; remove one of them`},
		{"a.json", "{ script: 'server.js',\nenv: {},\nenv: {\nA: 1\n} }", `:3: "env" is given on line 2 already; remove one of them`},
		{"a.yaml", app + "    instances:2\n    watch: true\n", ":4: a space is missing after the colon"},
		{"a.yaml", "apps:\n  -name: api\n    script: server.js\n", ":2: a space is missing after the dash"},
		{"a.yaml", app + "    instances = 2\n    watch: true\n", ":4: this line is not a key with a value"},
		{"a.yaml", app + "    args: a: b\n", ":4: unexpected colon"},
		{"a.yaml", app + "      instances: 2\n", ":4: unexpected colon"},
		{"a.yaml", app + "   instances: 2\n", ":4: this line does not fit the lines above it"},
		{"a.yaml", app + "    args: \"a\" b\n", ":4: this line does not fit the lines above it"},
		{"a.yaml", app + "    args: \"a\n    watch: true\n", ":4: the quote that begins here is never closed"},
		{"a.yaml", app + "    args: [a, b\n    watch: true\n", ":4: the list that begins here lacks a comma or its closing ]"},
		{"a.yaml", app + "    env: { A: 1\n    watch: true\n", ":4: the object that begins here lacks a comma or its closing }"},
		{"a.yaml", app + "    cwd: \"C:\\Users\\me\"\n", ":4: a backslash between double quotes"},
		{"a.yaml", app + "---\n" + app, ":4: a second document begins here"},
		{"a.yaml", app + "    cwd: caf\xe9\n", ":4: this line is not UTF-8"},
		{"a.json", "{\nname: 'caf\xe9'}", ":2: this line is not UTF-8"},
		{"a.yaml", app + "    cwd: \x1b[0m\n", ":4: this line has an invisible character (U+001B)"},
		{"a.yaml", app + "<<<<<<< HEAD\n    instances: 2\n=======\n>>>>>>> main\n", ":4: this line marks a merge conflict"},
		{"a.json", "module.exports = {\n  script: 'server.js'\n}", ":1: this is JavaScript"},
		{"a.yaml", "<!DOCTYPE html>\n<html></html>\n", ":1: this is a web page or formatted text"},
		{"a.json", "{\n# a note\nscript: 'server.js'}", ":2: a comment in JSON begins with //"},
		{"a.json", app, ":1: this looks like YAML"},
	} {
		_, _, err := load(t, dir, c.name, c.source)
		got := strings.TrimPrefix(fmt.Sprint(err), dir+"/"+c.name)
		if !strings.HasPrefix(got, c.want) || strings.Contains(got, "\n") || !strings.Contains(got, "; ") {
			t.Errorf("%q:\ngot  %s\nwant %s, and a remedy", c.source, got, c.want)
		}
	}
}

// Characters that are errors in a file's structure are allowed inside values and comments.
func TestUnusualCharactersInValues(t *testing.T) {
	dir := place(t)
	for written, want := range map[string]string{
		"\"\u00a0a\u00a0\"": "\u00a0a\u00a0", "10\u00a0km": "10\u00a0km", "a # \u00a0“b”": "a", "say “hi”": "say “hi”", "'“hi”'": "“hi”",
		"|\n    ```\n    \ta\n    ```": "```\n\ta\n```\n", "!!str 1": "1", "&a b": "b", "“a” is b": "“a” is b",
	} {
		apps, _, err := load(t, dir, "a.yaml", "script: server.js\nenv:\n  A: "+written+"\n")
		if err != nil || apps[0].Env["A"] != want {
			t.Errorf("%q: %+v %v", written, apps, err)
		}
	}
}

func TestEndingsInAnyCase(t *testing.T) {
	const object = "{ script: 'server.js' }"
	dir := place(t)
	for name, source := range map[string]string{
		"a.YAML": "script: server.js", "a.Yml": "script: server.js", "MESHNODE.YAML": "script: server.js", "a.JSON": object,
		"a.config.JS": "module.exports = " + object, "ECOSYSTEM.CONFIG.CJS": "module.exports = " + object,
		"a.config.MJS": "export default " + object,
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := exec.LookPath("node"); err != nil {
				t.Skip("no node in PATH: install Node.js to run this test")
			}
			apps, _, err := load(t, dir, name, source, func(o *Source) { o.Environ = os.Environ() })
			if !Is(name) || err != nil || apps[0].Process.PM2 == (name == "MESHNODE.YAML") {
				t.Errorf("%v %+v %v", Is(name), apps, err)
			}
		})
	}
}
