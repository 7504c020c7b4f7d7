#!/bin/sh
# Makes the disk of a rented server in the folder $1. The servers have no way out, so their apt reads from a folder.
set -eu
if [ $# = 2 ]; then # a copy with Node.js, for tests that are not about its installation
  sh "$0" "$1"
  [ ! -e "$2/made-3" ] || exit 0
  rm -rf "$2" "$2.new"
  cp -a "$1/." "$2.new"
  chroot "$2.new" sh -ec 'apt-get update; apt-get install -y --no-install-recommends nodejs npm ca-certificates'
  exec mv "$2.new" "$2"
fi
[ ! -e "$1/made-3" ] || exit 0
rm -rf "$1"
debootstrap --include=openssh-server,dbus,sudo "${DEBIAN_RELEASE:-bookworm}" "$1"
cp /etc/hosts "$1/etc/hosts"
chroot "$1" sh -ec '
  apt-get update
  apt-get install -y --download-only --no-install-recommends nodejs npm libatomic1 nginx-light ufw firewalld needrestart
  apt-get install -y --download-only postgresql redis-server
  apt-get install -y --download-only --no-install-recommends patroni python3-etcd etcd-server etcd-client
  mkdir /mirror
  mv /var/cache/apt/archives/*.deb /mirror
  cd /mirror
  apt-ftparchive packages . >Packages
  echo "deb [trusted=yes] file:/mirror ./" >/etc/apt/sources.list
  rm -r /var/lib/apt/lists/*
  systemctl mask networking.service console-getty.service e2scrub_reap.service'
touch "$1/made-3"
