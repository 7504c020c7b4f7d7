package tutorial

import (
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
)

// The context's first server dies under load with an app's files, and is replaced as docs/servers.md says.
func TestLostServerIsReplaced(t *testing.T) {
	w := newWorld(t, machines.DiskWithNode)
	w.UseProgram(lab.Binary(t))
	w.BootDisk(w.AddHost("web-4"), "web-4", servers)
	w.Must(addAll + ` && mkdir ~/front ~/shop && cd ~/front &&
		echo "require('http').createServer((q, r) => r.end(process.env.MESHNODE_NODE)).listen(3000)" >server.js &&
		meshnode deploy -n front -i 1 -path / server.js && cd ~/shop &&
		echo "require('http').createServer((q, r) => r.end(require('fs').readdirSync('uploads') + '')).listen(3000)" >server.js &&
		meshnode deploy -n shop -total 1 -on-node web-1 -path /shop -shared uploads server.js && cd &&
		meshnode exec shop -- sh -c 'echo 1 >uploads/photo'`)
	w.Await(`meshnode snapshot save -force backup.snap && meshnode snapshot decrypt backup.snap | tr -d ' \n\t' |
		grep -ac '"web-1":."uploads"'`)
	stop := w.visit("http://"+w.Lab.Host(2).IP+"/", "http://"+w.Lab.Host(3).IP+"/")
	w.Lab.Host(1).Cut()
	w.Must("kill -9 " + w.Systemd[0])
	w.Await("ssh root@web-2 meshnode status | grep 'force-leave web-1'")
	for _, which := range []string{"first", "second"} {
		begun := time.Now()
		w.Must("meshnode status | grep 'meshnode server remove web-1'")
		t.Logf("the %s command after the loss: %s", which, time.Since(begun))
	}
	for _, b := range machines.ReadBlocks(t, "../../../docs/servers.md") {
		if strings.HasPrefix(b.Code, "meshnode server remove web-1") {
			t.Log(w.Must(strings.Replace(b.Code, "\n", " -yes && ", 1)))
		}
	}
	t.Log(w.Must("meshnode status"))
	w.Must("meshnode data restore shop backup.snap && curl web-2/shop | grep photo")

	w.Lab.Host(1).Mend()
	w.BootDisk(w.Lab.Host(1), "web-1", 0)
	w.Await("ssh root@web-1 meshnode status 2>&1 | grep 'was given up'")
	w.Await("ssh root@web-1 systemctl is-active meshnode")
	w.Must(`! curl web-1 && ! curl -Z 'web-[2-3]/?[1-200]' | grep web-1 &&
		ssh root@web-1 '! pgrep -x node && [ $(systemctl show -P NRestarts meshnode) -le 1 ]'`)
	stop()

	w.Must("meshnode key rotate && meshnode server add root@web-1 && curl web-1/shop | grep photo")
	w.Must("ssh root@web-3 'systemctl stop meshnode; rm -r /var/lib/meshnode/*; systemctl start --no-block meshnode'")
	w.Must("meshnode server add root@web-3 && [ $(meshnode members | grep -c alive) = 4 ]")
}
