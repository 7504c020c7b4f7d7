package secrets

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestLogsLoseSecretsAndKeepTheRest(t *testing.T) {
	plain := []string{"API_TOKEN=plain-token-1", "HOST=shop.example.com", "TLS_KEY=/etc/shop/key.pem", "CACHE=redis://:cache-pw-1@db"}
	secret := []string{"DATABASE_URL=postgres://shop:p#ss\"word@db/shop", "PORT=3000", "DEBUG=true", "DB_HOST=localhost",
		"PEM=-----BEGIN KEY-----\nMIIEvQIBADANBg\n-----END KEY-----",
		"file:.env=STRIPE_KEY=sk_live_1\nLICENCE=a1b2c3d4e5f6a7b8\nNAME=myshop\nAPI=https://api.example.com/v1\n" +
			"HOOK=https://hooks.example.com/T0/Xy0123456789abcdefgh\nDSN=https://0123456789abcdef01@o1.example.com/1\n" +
			"DEV=pg://a:password@db\n"}
	mask := NewMask(ListHidden(plain, secret))
	for _, hidden := range []string{"plain-token-1", "cache-pw-1", `postgres://shop:p#ss"word@db/shop`, `p#ss"word`, `p#ss\"word`,
		"p%23ss%22word", "MIIEvQIBADANBg", "sk_live_1", "a1b2c3d4e5f6a7b8", "Xy0123456789abcdefgh", "0123456789abcdef01", ":password@"} {
		if got := string(mask.Apply([]byte("<" + hidden + ">"))); got != "<(secret)>" {
			t.Errorf("%s: got %s", hidden, got)
		}
	}
	const ordinary = "wrong password; myshop listens on localhost:3000: true, shop.example.com /etc/shop/key.pem https://api.example.com/v1"
	if got := string(mask.Apply([]byte(ordinary))); got != ordinary {
		t.Errorf("got %s", got)
	}
}

func TestMaskFindsAValueAtEveryPlace(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func(letters string, length int) string {
		b := make([]byte, length)
		for i := range b {
			b[i] = letters[random.IntN(len(letters))]
		}
		return string(b)
	}
	for range 2000 {
		value, other := draw("abcdef", minSecretLen+random.IntN(30)), draw("ABCDEF", minSecretLen+random.IntN(30))
		before, after := draw("xyz ", random.IntN(40)), draw("xyz ", random.IntN(3))
		got := string(NewMask([]string{value, other}).Apply([]byte(before + value + after)))
		if got != before+"(secret)"+after {
			t.Fatalf("%s after %d bytes, beside %s: got %s", value, len(before), other, got)
		}
	}
}

func TestMaskWriterFindsASplitValue(t *testing.T) {
	var out bytes.Buffer
	w := NewMask([]string{"hunter22"}).NewWriter(&out)
	for piece := range strings.SplitSeq("a hun|ter22\nb hunter|22", "|") {
		_, err := w.Write([]byte(piece))
		if err != nil {
			t.Fatal(err)
		}
	}
	err := w.Flush()
	if err != nil || out.String() != "a (secret)\nb (secret)" {
		t.Errorf("got %q, %v", out.String(), err)
	}
}
