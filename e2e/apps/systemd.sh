#!/bin/sh
# Runs systemd as the first process of new PID, mount and cgroup namespaces. It knows only Debian's units of PostgreSQL and Redis.
# The caller has mounted private folders on /run, /srv and PostgreSQL's paths. The two arguments are folders that stay visible.
set -eu
[ $$ = 1 ]

# systemd must not change the machine: it gets no console, and cannot write to the root file system or the kernel's settings.
mkdir /run/dev
mount -n -t tmpfs -o mode=755 tmpfs /run/dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty /run/dev
mount -n --move /run/dev /dev
mkdir /dev/pts
mount -n -t devpts -o newinstance devpts /dev/pts
ln -s pts/ptmx /dev/ptmx
exec 3<"$1" 4<"$2"
mount -n -t tmpfs tmpfs /tmp
mkdir -p "$1" "$2"
mount -n --no-canonicalize --bind /proc/self/fd/3 "$1"
mount -n --no-canonicalize --bind /proc/self/fd/4 "$2"
exec 3<&- 4<&-
mount -n --bind -o ro /proc/sys /proc/sys
mount -n -t cgroup2 cgroup2 /sys/fs/cgroup
for dir in /etc/redis /var/lib/redis /var/log/redis; do
  install -d -o redis "/run/redis-disk$dir"
  [ $dir != /etc/redis ] || cp -p $dir/redis.conf "/run/redis-disk$dir"
  mount -n --bind "/run/redis-disk$dir" $dir
done
mount -n -o remount,bind,ro /sys
mount -n -o remount,bind,ro /

mkdir /run/units /run/no-generators
cp /lib/systemd/system/postgresql@.service /lib/systemd/system/redis-server.service /run/units
printf '[Unit]\nDefaultDependencies=no\n' > /run/units/sysinit.target
exec setpriv --bounding-set -sys_module,-sys_time,-sys_boot env -i container=test SYSTEMD_UNIT_PATH=/run/units \
  SYSTEMD_GENERATOR_PATH=/run/no-generators /lib/systemd/systemd --unit=sysinit.target --default-standard-output=null
