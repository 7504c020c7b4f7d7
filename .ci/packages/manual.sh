#!/bin/sh
# Runs a command from the manual's table of installs, and agrees to its questions: manual.sh <servers.md> <start of the row> install|remove
set -eu
[ "$3" = install ] && column=2 || column=3
command=$(awk -F ' [|] ' -v row="| $2" -v column=$column 'index($0, row) == 1 { split($column, parts, "`"); print parts[2] }' "$1")
[ -n "$command" ] || { echo "$1 has no command to $3 for $2"; exit 1; }
[ "$(uname -m)" = x86_64 ] || command=$(echo "$command" | sed 's/amd64/arm64/; s/x64/arm64/')
echo "$ $command"
yes | sh -c "$(echo "$command" | sed 's/ URL / "$URL" /')"
