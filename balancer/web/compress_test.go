package web

import (
	"strings"
	"testing"

	"meshnode/balancer/web/http1"
)

func TestWhichClientsTakeGzip(t *testing.T) {
	for value, want := range map[string]bool{"gzip": true, "br, GZIP ; q=0.001": true, "gzip;q=1.0": true,
		"gzip;q=0": false, "gzip;Q=0": false, "gzip;\tq=0": false, "gzip; q=0.000, br": false, "br": false, "": false} {
		if got := acceptsGzip(requestWith(t, "Accept-Encoding: "+value+"\r\n")); got != want {
			t.Errorf("%q: got %v, want %v", value, got, want)
		}
	}
}

func TestWhichAnswersAreCompressed(t *testing.T) {
	const text = "200 |Content-Type: text/css|"
	for head, want := range map[string]bool{
		text: true, text + "Content-Length: 1024|": true, text + "Content-Length: 1023|": false,
		text + "Content-Encoding: br|": false, text + "Content-Range: x|": false, text + "Cache-Control: No-Transform|": false,
		text + "Content-Digest: x|": false, text + "Repr-Digest: x|": false, text + "Digest: x|": false,
		text + "Content-MD5: x|": false, text + "Trailer: x|": false,
		"206 |Content-Type: text/css|": false, "204 |Content-Type: text/css|": false, "200 |": false,
		"200 |Content-Type: text/event-stream|": false, "200 |Content-Type: image/png|": false,
		"200 |Content-Type: image/svg+xml|": true, "200 |Content-Type: application/ld+json|": true,
		"200 |Content-Type: Application/JSON ; charset=utf-8|": true, "200 |Content-Type: application/wasm|": true,
	} {
		var a http1.Response
		if refusal := a.Parse([]byte(strings.ReplaceAll("HTTP/1.1 "+head+`ETag: "1"|Accept-Ranges: bytes||`, "|", "\r\n")),
			true); refusal != nil {
			t.Fatal(refusal)
		}
		x := &exchange{info: requestInfo{isHEAD: true, encoding: acceptedEncoding{gzip: true}}}
		x.maybeCompress(&a)
		for name, changed := range map[string]string{"content-encoding": "gzip", "etag": `W/"1"`, "accept-ranges": "none"} {
			if got := string(getHeader(&a.Message, name)); (got == changed) != want {
				t.Errorf("%s: got %s: %s, want compressed = %v", head, name, got, want)
			}
		}
		if string(getHeader(&a.Message, "vary")) != "Accept-Encoding" || (want && a.DeclaredSize != -1) {
			t.Errorf("%s: Vary is missing, or the length of the plain body is promised", head)
		}
	}
}
