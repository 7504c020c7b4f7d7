package dataplane

import "testing"

func TestKeysAreNodesOwn(t *testing.T) {
	for addr, want := range map[string]string{
		":3000": "null:3000:4", "127.0.0.1:80": "127.0.0.1:80:4", "[::1]:3000": "::1:3000:6", "0.0.0.0:1": "0.0.0.0:1:4",
	} {
		key, _, _, ok := parseListenAddr(addr)
		if !ok || key != want {
			t.Errorf("key of %s: %q, want %q", addr, key, want)
		}
		if back := keyToAddr(key); back != addr {
			t.Errorf("address of %s: %q, want %q", key, back, addr)
		}
	}
	if _, _, _, ok := parseListenAddr("nonsense"); ok {
		t.Error("an address without a port has a key")
	}
}
