package tutorial

import (
	"testing"

	"meshnode/e2e/lab/machines"
)

func TestPullRequestGetsAPreview(t *testing.T) {
	w := machines.Boot(t, machines.DiskWithNode)
	w.OpenPreviewShop()
	w.Must("curl -fX POST -H 'Host: shop.example.com' web-1/7")

	w.RunWorkflowStep("Connect", "pr-12")
	w.RunWorkflowStep("Deploy", "pr-12")
	w.Show("cat ~/runner/summary", "^http://pr-12.shop.example.com$")
	w.Show("curl -i -H 'Host: pr-12.shop.example.com' web-2", "^HTTP/1.1 401")
	w.Show("visit pr-12 /upload -i", "^X-Robots-Tag: noindex",
		"version=1 postgres=0 redis=0 extension=1 key=sk_test_[0-9]+ user=mn-preview")
	w.Show("ci meshnode list | grep -c ready", "^3$") // the site, and the services of its databases

	w.Must("visit pr-12 /8 -X POST && echo 2 >~/clone/VERSION && ci meshnode reload report-pr-12")
	w.RunWorkflowStep("Deploy", "pr-12")
	w.Await("visit pr-12 / | grep 'version=2 postgres=2 redis=1'")
	w.Show("curl -H 'Host: shop.example.com' web-2", "^version=1 postgres=1 redis=1 extension=1 key=sk_live_[0-9]+ user=mn-shop$")
	w.Show("meshnode db shell redis -stage pr-12 -- get orders", "^1$")
	w.Must("meshnode db backup")
	w.Show("meshnode status >~/status; cat ~/status; ! grep pr-12 ~/status", "^and 1 preview; see: meshnode preview list")
	w.ExpectRefusal("ci meshnode deploy", "limited to the previews of shop")
	w.ExpectRefusal("ci meshnode db url", "limited to the previews of shop")

	w.RunWorkflowStep("Delete", "pr-12")
	w.AwaitNoPreviews()
	w.RunWorkflowStep("Delete", "pr-12")
	w.Show("curl -H 'Host: shop.example.com' web-2", "^version=1 postgres=1 redis=1")
}
