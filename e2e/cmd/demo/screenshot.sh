#!/bin/sh
# Makes docs/dashboard.png from make demo. It needs Chromium, and takes five minutes.
set -eu
cd "$(dirname "$0")/../../.."
work=$(mktemp -d)
CGO_ENABLED=0 go build -trimpath -o bin/demo ./e2e/cmd/demo
bin/demo </dev/null >"$work/out" &
demo=$!
trap 'kill $demo; wait; rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
until grep -qs '^requests:' "$work/out"; do
  kill -0 $demo
  sleep 1
done
url=$(sed -n 's/^Dashboard  *//p' "$work/out")

# The chart shows five minutes, with a deploy in them.
sleep 180
sh -c "$(sed -n '/^Deploy without a lost request/{n;p;}' "$work/out")"
sleep 120

# Virtual time stands still while the page waits for its figures, so the picture is not taken before them.
sandbox=
[ "$(id -u)" != 0 ] || sandbox=--no-sandbox
chromium --headless $sandbox --disable-gpu --disable-background-networking --no-first-run --user-data-dir="$work/profile" \
  --hide-scrollbars --window-size=1100,1010 --virtual-time-budget=3000 --screenshot=docs/dashboard.png "$url#app=shop&span=5m"
