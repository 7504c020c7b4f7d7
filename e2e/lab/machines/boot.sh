#!/bin/sh
# Boots the server named $3 from the disk $1, as the first process of new namespaces. The folder $2/changes takes what it writes.
set -eu
[ $$ = 1 ]
cd "$2"
hostname "$3"
mkdir -p work root
mount -n -t overlay -o "lowerdir=$1,upperdir=changes,workdir=work" overlay root
[ ! -e data.img ] || mount -n -o loop,X-mount.mkdir data.img root/var/lib/meshnode-db
cd root
echo "$3" >etc/hostname
cp /etc/hosts etc/hosts

# systemd must not change the machine: it gets no console and no disks, and cannot write to the kernel's settings.
mount -n -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts
mount -n -t devpts -o newinstance devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount -n -t proc proc proc
mount -n --bind -o ro proc/sys proc/sys
mount -n -t sysfs -o ro sysfs sys
mount -n -t cgroup2 cgroup2 sys/fs/cgroup
pivot_root . mnt
umount -n -l /mnt
exec setpriv --bounding-set -sys_module,-sys_time,-sys_boot,-mknod env -i container=test /lib/systemd/systemd
