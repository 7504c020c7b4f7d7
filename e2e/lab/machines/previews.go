package machines

import (
	"fmt"
	"regexp"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// OpenPreviewShop deploys a shop with PostgreSQL, Redis, a migration and a job. It defines two commands: ci runs its arguments in a fresh
// clone, with no SSH and only a certificate for previews, and visit asks for a path of the preview with that name.
func (w *World) OpenPreviewShop() {
	w.T.Cleanup(func() {
		if w.T.Failed() {
			w.LogJournals()
		}
	})
	w.UseProgram(lab.Binary(w.T))
	w.Must("meshnode server add root@web-1 root@web-2 root@web-3")
	w.EnterShop("")
	w.Must(`cp ~/meshnode/e2e/lab/machines/testdata/previewshop/* . && npm install ioredis && export STRIPE_KEY=sk_live_4711471147114711 &&
		meshnode db create postgres -extension earthdistance && meshnode db create redis && meshnode deploy &&
		STRIPE_KEY=sk_test_0815081508150815 meshnode preview set -secret-env STRIPE_KEY`)
	w.Must(`ssh root@web-1 meshnode operator create -role previews -project shop -out - previews >~/previews.pem && cp -r ~/shop ~/clone &&
		ci() { mkdir -p ~/runner && (cd ~/clone && env HOME=~/runner RUNNER_TEMP=~/runner GITHUB_STEP_SUMMARY=~/runner/summary "$@"); } &&
		visit() {
			password=$(meshnode preview list | awk -v name=$1 '$2 == name { print $4 }')
			curl -f -u preview:$password -H "Host: $1.shop.example.com" "web-3$2" "${@:3}"
		}`)
}

// RunWorkflowStep runs the step of that name in the example for pull requests, as a runner would.
func (w *World) RunWorkflowStep(name, preview string) string {
	w.T.Helper()
	text := w.Must("sed 's/\\.example\\.com//g' ~/meshnode/deploy/examples/github-previews.yaml")
	found := regexp.MustCompile(`(?s)- name: ` + name + `\n.*?run: \|?(.*?\n)(?: {6}\S|$)`).FindStringSubmatch(text)
	if found == nil {
		w.T.Fatalf("the example has no step %s", name)
	}
	script := fixture.WriteFile(w.T, w.Dir+"/step", found[1])
	return w.Show(fmt.Sprintf(`ci PREVIEW=%s CERTIFICATE="$(cat ~/previews.pem)" bash -e %s`, preview, script))
}

// AwaitNoPreviews waits until no server has a user, a process, a database, a unit or a file of any preview.
func (w *World) AwaitNoPreviews() {
	w.T.Helper()
	w.Await("meshnode preview list | grep 'no previews' && ! meshnode db list | grep pr- && ! meshnode list | grep pr-")
	for server := 1; server <= Servers; server++ {
		w.Await(w.ScriptOn(fmt.Sprint("web-", server), `left=$(set +e
			grep preview /etc/passwd /etc/group
			ps -eo user:40,args | grep '^mn-preview'
			systemctl list-unit-files | grep -E 'pr[-_][0-9]'
			find /var/lib/meshnode* /tmp /var/tmp /dev/shm -name 'preview.*' -o -name '*-preview*' -o -name '@preview*' \
				-o -name '*pr[-_][0-9]*' -o -nouser
			[ ! -d /var/lib/meshnode-db/postgres ] || runuser -u postgres -- psql -h /run/meshnode-postgres -p 25432 -XAtc \
				"select datname from pg_database union select rolname from pg_roles" | grep _pr_
			true); [ -z "$left" ]`))
	}
}
