package appfile

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestEachFlagSetsItsField(t *testing.T) {
	for line, want := range map[string]string{
		"-watch-delay 2": "restart.watch_delay_seconds=2", "-min-uptime 500": "restart.min_uptime_seconds=0.5",
		"-restart-delay 1m": "restart.delay_seconds=60", "-exp-backoff-restart-delay 250": "restart.backoff_seconds=0.25",
		"-max-restarts 3": "restart.max=3", "-stop-exit-codes 0,42": "restart.stop_exit_codes=[0,42]", "-cron 0": "",
		"-max-memory-restart 1.5K": "restart.max_memory_bytes=1536", "-health tcp": "health.tcp=true", "-health grpc": "health.grpc=true",
		"-health tcp -health /up": "health.path=/up", "-listen-timeout 2s": "timeouts.listen_seconds=2",
		"-kill-timeout 2s": "timeouts.kill_seconds=2", "-drain-timeout 2s": "timeouts.drain_seconds=2",
		"-watch-time 0": "timeouts.watch_seconds=-1", "-wave 100%": "wave.percent=100", "-wave 101": "wave.workers=101",
		"-on-tag a=b -on-tag c=d": "placement.tags.a=b placement.tags.c=d", "-on-zone z": "placement.zone=z",
		"-keep-assets 2d": "web.assets.keep_seconds=172800", "-keep-assets off": "web.assets.keep_seconds=-1",
		"-no-treekill": "process.leave_tree=true", "-shutdown-with-message": "process.stop_message=true",
		"-log-type json": "logs.json=true", "-disable-logs": "logs.off=true", "-merge-logs": "logs.merge=true",
	} {
		var got []string
		for _, d := range spec.Diff(parsedFlags(t, NewFlags, "").app, parsedFlags(t, NewFlags, line).app) {
			got = append(got, d.Key+"="+strings.Trim(d.To, `"`))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %v, want %s", line, got, want)
		}
	}
}

func TestWavesAndAssetsThatAreRefused(t *testing.T) {
	for _, word := range []string{"0", "0%", "101%", "x"} {
		if got, err := readWave(value{kind: text, word: word}); err == nil {
			t.Errorf("wave %s: got %v, want an error", word, got)
		}
	}
	if got, err := readKeepTime(value{kind: number, word: "7"}); err == nil {
		t.Errorf("a time without a unit: got %v, want an error", got)
	}
	for word, want := range map[string]string{"/a/*=d": "[{/a d}]", "/a/=d": "[{/a d}]", "a=d": "", "/a=": "", "/a": ""} {
		if got, err := readAssetFlag(word); (err != nil) != (want == "") || (err == nil && fmt.Sprint(got) != want) {
			t.Errorf("assets %s: got %v, %v, want %q", word, got, err, want)
		}
	}
}
