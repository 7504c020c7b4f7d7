package peerport

import (
	"net"
	"slices"
	"testing"
)

func TestParsePortRanges(t *testing.T) {
	got, want := parsePortRanges("32768-60999,8080,9000-9010\n"), []portRange{{32768, 60999}, {8080, 8080}, {9000, 9010}}
	if !slices.Equal(got, want) || parsePortRanges(",\n") != nil {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSparePortIsOutsideTheKernelsRangeAndBlocksNoListener(t *testing.T) {
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer peer.Close()
	var ports sparePorts
	excluded := ports.noteShortage(peer.Addr().String())
	conn, err := ports.dialTCP(t.Context(), peer.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	local := conn.LocalAddr().(*net.TCPAddr)
	if local.Port < firstSparePort || len(excluded) == 0 || containsPort(excluded, local.Port) {
		t.Errorf("the port is %d, and the kernel's are %v", local.Port, excluded)
	}
	app, err := net.Listen("tcp", local.String())
	if err != nil {
		t.Fatalf("a program cannot listen on that port: %v", err)
	}
	app.Close()
}
