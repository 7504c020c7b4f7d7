package frameworks

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/traffic"
)

var actionID = regexp.MustCompile(`ACTION_ID_([0-9a-f]+)`)

// Next.js renders the target of a server action's redirect by calling its own port, with the visitor's cookies.
func TestServerActionStaysInItsSite(t *testing.T) {
	lab.NeedNode(t)
	dir := t.TempDir()
	framework{install: "next@16 react@19 react-dom@19", build: "npm run build", files: map[string]string{
		"app/layout.js": nextFiles["app/layout.js"],
		"app/page.js": `import { redirect } from 'next/navigation';
			async function order() { 'use server'; redirect('/done'); }
			export default () => <form action={order}><button>order</button></form>;`,
		"app/done/page.js": "export const dynamic = 'force-dynamic';\nexport default () => <p>{`by ${process.env.MESHNODE_APP}.`}</p>;",
		"package.json":     `{"name": "shop", "scripts": {"build": "next build", "start": "next start"}}`,
	}}.write(t, dir, "1")
	l := lab.New(t, 2)
	nodes := l.Cluster()
	deployAll := func() {
		for _, flags := range []string{"-project shop -n shop -host shop.test", "-project shop -n shop -stage next -host next.shop.test",
			"-project blog -n blog -host blog.test"} {
			r := nodes[0].RunLong(dir, strings.Fields("deploy -build true -i 1 -tls off "+flags)...)
			if r.Code != 0 {
				t.Fatalf("%s: %s%s", flags, r.Out, r.Err)
			}
		}
	}
	deployAll()
	page, err := traffic.AskSite(t.Context(), l, nodes[0].URL(80, "/"), "shop.test")
	id := actionID.FindStringSubmatch(page)
	if id == nil {
		t.Fatal(page, err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var visitors sync.WaitGroup
	defer visitors.Wait()
	defer stop()
	for host, app := range map[string]string{"shop.test": "shop", "next.shop.test": "shop-next", "blog.test": "blog"} {
		visitors.Go(func() {
			count := 0
			for ; ctx.Err() == nil; count++ {
				got := callAction(t.Context(), l.Client(true), nodes[count%2].URL(80, "/"), host, id[1])
				if !strings.Contains(got, "by "+app+".") {
					t.Errorf("%s: %.2000s", host, got)
					return
				}
			}
			t.Logf("%s: %d actions", host, count)
		})
	}
	fixture.WriteFile(t, dir+"/change.js", "")
	deployAll()
}

// callAction returns the response, or the error.
func callAction(ctx context.Context, client *http.Client, url, host, id string) string {
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader("[]")) // the URL is the lab's
	request.Host, request.Header = host, http.Header{"Next-Action": {id}, "Origin": {"http://" + host}, "Content-Type": {"text/plain"}}
	response, err := client.Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return fmt.Sprint(response.Status, string(body), err)
}
