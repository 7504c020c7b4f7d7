package spec

import (
	"testing"
	"time"
)

func TestKeepAlive(t *testing.T) {
	for value, want := range map[string]time.Duration{"": 75 * time.Second, "650s": 650 * time.Second, "650": 650 * time.Second, "10m50s": 650 * time.Second, "1h": time.Hour, "75": 75 * time.Second} {
		kept, err := NormalSetting(SettingKeepAlive, value)
		c := Cluster{Settings: map[string]string{SettingKeepAlive: kept}}
		if err != nil || c.KeepAlive() != want {
			t.Errorf("%q: %q, %v, %v", value, kept, c.KeepAlive(), err)
		}
	}
	for _, value := range []string{"0", "-1s", "1ms", "soon", "48h", "99999999999999999999"} {
		if _, err := NormalSetting(SettingKeepAlive, value); err == nil {
			t.Errorf("%q is taken", value)
		}
	}
}

func TestDNSNameIsNoBareDomain(t *testing.T) {
	for name, isValid := range map[string]bool{"mesh.example.com": true, "mesh.example.co.uk": true, "mesh.corp.internal": true,
		"example.com": false, "example.co.uk": false, "co.uk": false} {
		_, err := NormalSetting(SettingDNS, name)
		if (err == nil) != isValid {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestDNSHookSetting(t *testing.T) {
	for value, valid := range map[string]bool{"": true, "/etc/meshnode/txt": true, "/usr/bin/node /opt/txt.js --zone=a.test": true,
		"txt": false, "./txt": false, "/bin/txt 'a b'": false, "/bin/txt $ZONE": false, "/bin/txt\x1b": false} {
		if _, err := NormalSetting(SettingDNSHook, value); (err == nil) != valid {
			t.Errorf("%q: %v", value, err)
		}
	}
}
