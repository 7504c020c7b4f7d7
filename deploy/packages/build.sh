#!/bin/sh
# Builds every package of the last commit: build.sh <folder for them> <folder with nfpm and cyclonedx-gomod>. What is in them, and in which
# order, follows from the commit alone, so that two builds with the same Go have the same checksums.
set -eu
mkdir -p "$1"
out=$(cd "$1" && pwd) tools=$(cd "$2" && pwd)
cd "$(dirname "$0")/../.."
[ -z "$(git status --porcelain)" ] || echo "there are changes that are not committed; the packages are without them" >&2
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git clone -q . "$work/source"
cd "$work/source"
umask 022
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) MAINTAINER=$(git log -1 --format='%an <%ae>')
export LC_ALL=C TZ=UTC SOURCE_DATE_EPOCH MAINTAINER

# archive packs a folder as one file of that name.
archive() {
  tar --sort=name --format=ustar --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX -C "$work/$1" -cf - "$2" | gzip -9n >"$out/$3"
}

targets="linux_amd64 linux_arm64 darwin_amd64 darwin_arm64"
for target in $targets; do
  CGO_ENABLED=0 GOOS=${target%_*} GOARCH=${target#*_} ${GO:-go} build -trimpath -ldflags='-s -w' -buildvcs=true -o "$work/$target" ./cmd/meshnode
done
here=$work/linux_$(${GO:-go} env GOHOSTARCH)
# dpkg and rpm get the commit's time too, so that a later build of the same number replaces an earlier one. npm ignores what follows a +.
VERSION=$("$here" version -json | sed -n 's/.*"version": "\(.*\)".*/\1/p')
version=${VERSION%%+*}
export VERSION
rm -f "$out"/*

for target in $targets; do
  name=meshnode_${version}_$target system=${target%_*} unit=
  export ARCH="${target#*_}"
  mkdir -p "$work/npm-$target/package"
  for arch in amd64 arm64; do # each package can set up both kinds of servers
    [ "$target" != "linux_$arch" ] || continue
    ln "$work/linux_$arch" "$work/$target-linux-$arch"
    cp "$work/linux_$arch" "$work/npm-$target/package/meshnode-linux-$arch"
  done
  if [ "$system" = linux ]; then
    unit=deploy/meshnode.service
    rm -rf tree
    deploy/packages/install.sh "$work/$target" tree "$here"
    mkdir -p tree/lib/systemd/system
    sed 's|/usr/local/bin/|/usr/bin/|g' $unit >tree/lib/systemd/system/meshnode.service
    find tree deploy/packages -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
    "$tools/nfpm" package -f deploy/packages/nfpm.yaml -p deb -t "$out/$name.deb" >/dev/null
    "$tools/nfpm" package -f deploy/packages/nfpm.yaml -p rpm -t "$out/$name.rpm" >/dev/null
  fi

  "$tools/cyclonedx-gomod" bin -json -noserial -notimestamp -version "v$version" -output "$out/$name.cdx.json" "$work/$target" 2>"$work/said" || { cat "$work/said" >&2; exit 1; }
  deploy/packages/tarball.sh "$work/$target" "$here" "$name" "$out" "$out/$name.cdx.json" $unit

  cpu=$([ "$ARCH" = amd64 ] && echo x64 || echo arm64)
  cp "$work/$target" "$work/npm-$target/package/meshnode"
  cat >"$work/npm-$target/package/package.json" <<JSON
{
  "name": "@meshnode/$system-$cpu",
  "version": "$version",
  "description": "The program of the package meshnode, for $system on $cpu",
  "os": ["$system"],
  "cpu": ["$cpu"]
}
JSON
  archive "npm-$target" package "meshnode-$system-$cpu-$version.tgz"
done

mkdir -p "$work/npm/package"
cp deploy/packages/npm/* "$work/npm/package"
cat >"$work/npm/package/package.json" <<JSON
{
  "name": "meshnode",
  "version": "$version",
  "description": "Process manager and load balancer in one program: runs an app on every core of every server",
  "keywords": ["process manager", "load balancer", "cluster", "pm2"],
  "bin": { "meshnode": "meshnode" },
  "os": ["linux", "darwin"],
  "optionalDependencies": {
    "@meshnode/darwin-arm64": "$version",
    "@meshnode/darwin-x64": "$version",
    "@meshnode/linux-arm64": "$version",
    "@meshnode/linux-x64": "$version"
  }
}
JSON
archive npm package "meshnode-$version.tgz"
cd "$out" && sha256sum -- * >"$work/sums" && mv "$work/sums" SHA256SUMS
