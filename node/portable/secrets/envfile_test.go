package secrets

import (
	"maps"
	"strings"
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

// The values are those of dotenv 18.
func TestEnvFileIsReadAsDotenvReadsIt(t *testing.T) {
	lines := []string{`ACCOUNT="{"id":"shop","key":"k1"}"`, `PASSWORD='it's-long'`, `PEM="first`, `second" # a comment`,
		`BREAK="a\nb"`, `RAW='a\nb $HOME'`, "TICK=`a'b\"c#d`", "PLAIN=a#b"}
	want := map[string]string{"ACCOUNT": `{"id":"shop","key":"k1"}`, "PASSWORD": "it's-long", "PEM": "first\nsecond",
		"BREAK": "a\nb", "RAW": `a\nb $HOME`, "TICK": `a'b"c#d`, "PLAIN": "a"}

	for _, lineEnd := range []string{"\n", "\r\n", "\r"} {
		content := []byte(strings.Join(lines, lineEnd))
		got, err := ParseEnvFile(content), CheckEnvFile(content)
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("with %q: got %q, %v", lineEnd, got, err)
		}
	}
}

func TestEnvFileThatWouldLoseAPartIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		`A="{"id":"hidden#1"}"`:                  "value of A",
		"A=1\nB='hidden\n":                       "value of B",
		"\nA=\"1\n2\"\nKEY=BEGIN\nhidden+/\nEND": "line 5 ",
	} {
		err := CheckEnvFile([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q: got %v, want %q", text, err, want)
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
