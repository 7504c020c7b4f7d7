package project

import "testing"

func TestPortIsFoundWhereverTheSourcesSetIt(t *testing.T) {
	const elsewhere, nowhere = "", "none"
	for _, tt := range []struct{ name, text, want string }{
		{"src/xq/settings.ts", "export const port = Number(process.env.PORT ?? '4100')", "4100"},
		{"lib/a.js", "port: parseInt(process.env.PORT, 10) || 4100,", "4100"},
		{"a.mjs", "const { HOST, PORT = 4100 } = process.env", "4100"},
		{"env.ts", "PORT: z.coerce.number().int().min(1).max(65535).default(4100),", "4100"},
		{"env.ts", "PORT: port({ default: 4100 }),", "4100"},
		{"main.ts", "await app.listen(config.get<number>('PORT', 4100))", "4100"},
		{"config/server.js", "port: env.int('PORT', 4100),", "4100"},
		{"a.js", "const port = process.env.PORT ? Number(process.env.PORT) : 4100", "4100"},
		{"a.js", "listen(process.env.PORT || settings.port)", elsewhere},
		{"config/custom-environment-variables.json", `{ "port": "PORT" }`, elsewhere},
		{"a.js", "listen(process.env.PORT, { backlog: 511 })", nowhere},
		{"a.js", "const db = process.env.DB_PORT || 5432", nowhere},
		{"a.js", "// PORT=4100 node a.js\nlisten(process.env.PORT)", nowhere},
		{"test/a.js", "process.env.PORT || 4100", nowhere},
		{"vite.config.ts", "port: process.env.PORT || 5173", nowhere},
		{"ignored.js", "process.env.PORT || 4100", nowhere},
	} {
		dir := t.TempDir()
		writeTree(t, dir, map[string]string{tt.name: tt.text})
		got, isSet := FindOwnPort(dir, func(name string) bool { return name == "ignored.js" })
		if !isSet {
			got = nowhere
		}
		if got != tt.want {
			t.Errorf("%s with %s: got %q, want %q", tt.name, tt.text, got, tt.want)
		}
	}
}
