#!/bin/sh
# make-disk.sh [RELEASE]: makes the disks of a rented Debian server, unless the cache has them, and prints their folder.
# "empty" is the system as delivered, and "node" has Node.js too. The servers have no way out, so their apt reads from a folder.
set -eu
release=${1:-trixie}
# Raise the number when the disks change.
dir=${XDG_CACHE_HOME:-$HOME/.cache}/meshnode-tests/disks-3-$release
mkdir -p "$dir"
echo "$dir"
exec >&2 9>"$dir/lock"
flock 9
[ ! -e "$dir/made" ] || exit 0
cd "$dir"
rm -rf --one-file-system empty node npm unused
export DEBIAN_FRONTEND=noninteractive

# What debootstrap mounts ends with its namespace, also if it is interrupted.
unshare --mount debootstrap --include=openssh-server,dbus,sudo "$release" empty
cp /etc/hosts empty/etc/hosts
chroot empty sh -ec '
  echo force-unsafe-io >/etc/dpkg/dpkg.cfg.d/lab
  apt-get update
  apt-get install -y --download-only --no-install-recommends nodejs npm libatomic1 nginx-light ufw firewalld needrestart
  apt-get install -y --download-only postgresql redis-server
  apt-get install -y --download-only --no-install-recommends patroni python3-etcd etcd-server etcd-client pgloader
  apt-get install -y --download-only --no-install-recommends "?name(^postgresql-.*-pgvector$)" || true # Debian 12 has none
  mkdir /mirror
  mv /var/cache/apt/archives/*.deb /mirror
  cd /mirror
  apt-ftparchive packages . >Packages
  # /updates has what the security team has released since, if anything.
  mkdir /updates
  cd /updates
  . /etc/os-release
  echo "deb http://deb.debian.org/debian-security $VERSION_CODENAME-security main" >/etc/apt/sources.list
  apt-get update
  apt-get download "?name(^postgresql-[0-9]+$)" "?name(^postgresql-client-[0-9]+$)" "?name(^libpq5$)" || true
  echo "deb [trusted=yes] file:/mirror ./" >/etc/apt/sources.list
  rm -r /var/lib/apt/lists/*
  systemctl mask networking.service console-getty.service e2scrub_reap.service'
cp -a empty node
chroot node sh -ec 'apt-get update; apt-get install -y --no-install-recommends nodejs npm ca-certificates'

# The laptop has no way out either.
mkdir unused
(cd unused && npm init -y && npm install --cache ../npm pg express express-session connect-redis redis bullmq ioredis \
  socket.io @socket.io/redis-adapter socket.io-client)
touch made
