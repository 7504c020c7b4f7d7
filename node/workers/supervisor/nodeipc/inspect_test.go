package nodeipc

import (
	"strings"
	"testing"
)

func TestInspectorPorts(t *testing.T) {
	for command, want := range map[string]string{
		"node --inspect app.js": "node --inspect=9231 app.js", "node --inspect=0 app.js": "node --inspect=0 app.js", "node --inspect-brk=9300 app.js": "node --inspect-brk=9302 app.js",
		"/opt/node --x --inspect=127.0.0.1:39229 app.js": "/opt/node --x --inspect=127.0.0.1:39231 app.js", "node --inspect=[::1]:5 app.js": "node --inspect=[::1]:7 app.js",
		"node --inspect=0.0.0.0 a.js": "node --inspect=0.0.0.0:9231 a.js", "node --inspect --inspect-port=7000 a.js": "node --inspect=9231 --inspect-port=7002 a.js",
		"node app.js --inspect=1": "node app.js --inspect=1", "python3 --inspect a.py": "python3 --inspect a.py", "node": "node", "node --inspector-x a.js": "node --inspector-x a.js",
	} {
		given := strings.Fields(command)
		if got := strings.Join(OffsetInspectorPort(given, 2), " "); got != want {
			t.Errorf("%s: %s, want %s", command, got, want)
		}
		if strings.Join(given, " ") != command || strings.Join(OffsetInspectorPort(given, 0), " ") != command {
			t.Errorf("%s has changed", command)
		}
	}
}
