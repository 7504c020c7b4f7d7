package join

import (
	"net/netip"
	"testing"

	"meshnode/node/portable/config"
)

func TestChooseAddress(t *testing.T) {
	f := &Folder{Dir: t.TempDir()}
	if err := f.storeAddress("192.0.2.1:1", config.Settings{}); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ advertise, bound, want string }{
		"the setting":        {advertise: "203.0.113.7:9000", bound: "0.0.0.0:7946", want: "203.0.113.7:9000"},
		"a loopback setting": {advertise: "127.0.1.1:9000", bound: "0.0.0.0:7946", want: "127.0.1.1:9000"},
		"the bound address":  {bound: "127.0.0.5:7946", want: "127.0.0.5:7946"},
	} {
		got, err := f.chooseAddress(config.Settings{Advertise: c.advertise}, netip.MustParseAddrPort(c.bound), true)
		if err != nil || got.addr.String() != c.want || got.automatic {
			t.Errorf("%s: %+v, %v; want %s for good", name, got, err, c.want)
		}
	}
	if err := f.storeAddress("127.0.0.1:1", config.Settings{}); err != nil {
		t.Fatal(err)
	}
	got, err := f.chooseAddress(config.Settings{}, netip.MustParseAddrPort("0.0.0.0:7946"), true)
	if err != nil || got.addr.String() != "127.0.0.1:7946" || !got.automatic {
		t.Errorf("the stored address becomes %+v, %v", got, err)
	}
}
