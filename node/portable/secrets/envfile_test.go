package secrets

import (
	"maps"
	"testing"
)

const sampleEnvFile = "# a comment\r\nexport A=1 # one\r\nB = 'two words'\r\nKEY=\"first\nsecond\"\r\n#C=off\r\nD=\r\n"

func TestEnvFileIsParsed(t *testing.T) {
	want := map[string]string{"A": "1", "B": "two words", "KEY": "first\nsecond", "D": ""}
	for _, prefix := range []string{"", "\ufeff"} {
		got := ParseEnvFile([]byte(prefix + sampleEnvFile))
		if !maps.Equal(got, want) {
			t.Errorf("got %q", got)
		}
	}
}

func TestEnvLinesAreReplaced(t *testing.T) {
	lines := FindEnvLines([]byte("B=other\nNEW=1\n"))
	lines["KEY"] = ""
	got := ParseEnvFile(ReplaceEnvLines([]byte(sampleEnvFile), lines))
	if !maps.Equal(got, map[string]string{"A": "1", "B": "other", "D": ""}) {
		t.Errorf("got %q", got)
	}
}

func TestEnvFilesOfARelease(t *testing.T) {
	command := []string{"node", "--env-file=deploy/live.env", "server.js"}
	for name, want := range map[string]bool{".env": true, "api/.env.production": true, "deploy/live.env": true, ".env.example": false,
		"node_modules/x/.env": false, "server.js": false} {
		if IsEnvFile(name, command) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}
