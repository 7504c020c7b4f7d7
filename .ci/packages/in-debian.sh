#!/bin/sh
# Installs meshnode on a Debian, does what its README says, and removes it again. It runs inside, with a network of its own.
set -eu
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8
hostname debian
echo 127.0.0.1 debian >>/etc/hosts # for sudo
ip link set lo up
ip link add eth0 type veth peer name eth1
ip addr add 10.0.0.1/24 dev eth0
ip link set eth0 up
ip link set eth1 up

# files are all that a package may leave behind.
files() { find / -xdev \( -path /packages -o -path /proc -o -path /run -o -path /dev -o -path /tmp -o -path /var/lib/dpkg -o -path /var/lib/apt -o -path /var/lib/rpm -o -path /var/lib/dnf -o -path /var/log -o -path /var/cache -o -path /root \) -prune -o -print | sort; }
# answers waits for the app.
answers() { curl -fsS --retry 60 --retry-delay 1 --retry-all-errors "$1"; }
manual() { ./manual.sh servers.md "$@"; }

cd /packages
files >/tmp/before
cp /etc/passwd /tmp/passwd

echo "== .deb"
manual Debian install
systemd-analyze verify meshnode.service
isolation=/etc/systemd/system/meshnode.service.d/isolation.conf
grep -q MESHNODE_ISOLATE $isolation
mv $isolation /tmp && dpkg -i ./*.deb && [ ! -e $isolation ] && mv /tmp/isolation.conf $isolation || { echo "an upgrade converts the server"; exit 1; }
dpkg -c /packages/*.deb
[ "$(stat -c %a:%U /etc/meshnode/meshnode.env)" = 600:root ]
[ "$(getent passwd meshnode | cut -d: -f6,7)" = /var/lib/meshnode:/usr/sbin/nologin ]
meshnode version

echo "== the README"
meshnode run server.js >/tmp/said 2>&1 &
node=$!
answers http://localhost:3000/ || { cat /tmp/said; exit 1; }
kill -INT $node
wait $node
rm -rf /var/lib/meshnode
# As a service without isolation runs it: the same user, variables and command.
install -d -m 0700 -o meshnode /var/lib/meshnode
printf 'MESHNODE_JOIN=10.0.0.1:7946\nMESHNODE_KEY=%s\n' "$(meshnode keygen)" >>/etc/meshnode/meshnode.env
(
  grep -v '^#' /etc/meshnode/meshnode.env >/tmp/env
  # shellcheck disable=SC2046 # one word for each variable
  exec setpriv --reuid meshnode --regid meshnode --clear-groups env MESHNODE_DATA_DIR=/var/lib/meshnode $(cat /tmp/env) /usr/bin/meshnode
) >/tmp/said 2>&1 &
node=$!
until meshnode status >/dev/null 2>&1; do kill -0 $node || { cat /tmp/said; exit 1; }; sleep 0.2; done
meshnode start server.js
meshnode status
answers http://10.0.0.1:3000/
meshnode reload server
kill -TERM $node
wait $node

echo "== removed"
manual Debian remove
diff /etc/passwd /tmp/passwd
files | diff /tmp/before - >/tmp/left || true
grep '^[<>]' /tmp/left | grep -Ev '^> /var/lib/meshnode(/|$)|^> /etc/[a-z]+-$' && { echo "the .deb left that behind"; exit 1; }
kept=$(stat -c %a:%U /var/lib/meshnode) # the node lets other users pass to their releases, and list nothing
[ "$kept" = 711:root ] || { echo "the data folder is left as $kept"; exit 1; }
rm -rf /var/lib/meshnode

echo "== .rpm"
rpm --initdb
rpm -i base.rpm
manual Fedora install
meshnode version
getent passwd meshnode
manual Fedora remove
diff /etc/passwd /tmp/passwd
files | diff /tmp/before - >/tmp/left || true
grep '^[<>]' /tmp/left | grep -Ev '^> /etc/[a-z]+-$' && { echo "the .rpm left that behind"; exit 1; }

echo "== .tar.gz"
files >/tmp/before
manual other install
hash -r
meshnode version
manual other remove
files | diff /tmp/before -
