package cli

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// pm2Commands lists all commands of PM2 7.0.4.
const pm2Commands = `start trigger deploy startOrRestart startOrReload pid create startOrGracefulReload stop restart scale profile:mem
	profile:cpu reload id inspect delete del sendSignal ping updatePM2 update install module:install module:update
	module:generate uninstall module:uninstall package publish module:publish set multiset get conf config unset report
	link unlink monitor unmonitor open plus register login logout dump save cleardump send attach resurrect unstartup
	startup logrotate ecosystem init reset describe desc info show env list ls l ps status jlist slist sysinfos
	prettylist monit imonit dashboard dash flush reloadLogs logs log kill pull forward backward deepUpdate serve expose
	autoinstall examples install-otel uninstall-otel help`

var suggestedCommand = regexp.MustCompile(`meshnode ([a-z-]+)`)

// Every PM2 command either exists here or gets a hint at its replacement, which is never a destructive command.
func TestWordsOfPM2(t *testing.T) {
	for word := range strings.FieldsSeq(pm2Commands + " top htop ids servers") {
		if _, ok := findVerb(word); ok {
			continue
		}
		term := offline(t)
		if code := term.run(t, word); code != exitFailed {
			t.Errorf("%s: exit code %d", word, code)
		}
		message, _, _ := strings.Cut(term.errs.String(), "\n")
		if !strings.HasPrefix(message, `meshnode: there is no command "`+word+`"; `) || strings.Contains(message, "did you mean") {
			t.Errorf("%s: %s", word, message)
		}
		for _, named := range suggestedCommand.FindAllStringSubmatch(strings.TrimPrefix(message, "meshnode: "), -1) {
			if _, ok := findVerb(named[1]); slices.Contains(ending(), named[1]) ||
				(!ok && !slices.Contains([]string{"serves", "copies"}, named[1])) {
				t.Errorf("%s leads to %s: %s", word, named[1], message)
			}
		}
	}
}

// The hint for a typo never suggests running a destructive command.
func TestSlipsEndNothing(t *testing.T) {
	var typos []string
	for _, v := range verbs() {
		w := v.name
		typos = append(typos, w+"x", "x"+w, w+w)
		for i := range w {
			typos = append(typos, w[:i]+w[i+1:], w[:i]+"x"+w[i+1:], w[:i]+"xy"+w[i+1:], w[:i])
			if i > 0 {
				typos = append(typos, w[:i-1]+w[i:i+1]+w[i-1:i]+w[i+1:])
			}
		}
	}
	for _, word := range typos {
		if _, ok := findVerb(word); ok || word == "" {
			continue
		}
		err := offline(t).unknownVerb(word)
		for _, end := range ending() {
			if text := err.Error(); strings.HasSuffix(text, "did you mean "+end+"?") || strings.Contains(strings.ReplaceAll(text, "meshnode help ", ""), "meshnode "+end) {
				t.Errorf("%s: %v", word, err)
			}
		}
	}
	for word, want := range map[string]string{"stpo": "to see what stop does: meshnode help stop",
		"delet": "to see what delete does: meshnode help delete", "rec": "", "sop": "meshnode help stop", "strt": "did you mean start?"} {
		if err := offline(t).unknownVerb(word); !strings.Contains(err.Error(), want) || (want == "" && strings.Contains(err.Error(), ";")) {
			t.Errorf("%s: %v", word, err)
		}
	}
}
