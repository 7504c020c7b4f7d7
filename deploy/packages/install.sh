#!/bin/sh
# Puts a program, its man page and its completions below a folder such as /usr/local: install.sh <program> <folder> [program that runs here].
set -eu
program=$1 to=$2 here=${3:-$1}
umask 022
mkdir -p "$to/bin"
install -m 0755 "$program" "$to/bin/meshnode.new"
mv "$to/bin/meshnode.new" "$to/bin/meshnode" # by a rename, as a node may run from it
for arch in amd64 arm64; do # for "meshnode server add"
  [ -e "$program-linux-$arch" ] || continue
  mkdir -p "$to/lib/meshnode"
  install -m 0644 "$program-linux-$arch" "$to/lib/meshnode/meshnode-linux-$arch"
done
mkdir -p "$to/share/man/man1" "$to/share/bash-completion/completions" "$to/share/zsh/site-functions" "$to/share/fish/vendor_completions.d"
"$here" help -man | gzip -9n >"$to/share/man/man1/meshnode.1.gz"
"$here" completion bash >"$to/share/bash-completion/completions/meshnode"
"$here" completion zsh >"$to/share/zsh/site-functions/_meshnode"
"$here" completion fish >"$to/share/fish/vendor_completions.d/meshnode.fish"
