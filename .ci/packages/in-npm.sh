#!/bin/sh
# Installs the npm packages of a folder for all users, runs an app, and removes them again: in-npm.sh <folder of packages> <empty folder> <script>.
# The registry, npm and the node have a network of their own.
set -eu
ip link set lo up
registry=$(realpath "$(dirname "$0")")/registry.js
cd "$2"
node "$registry" "$1" >port &
until [ -s port ]; do kill -0 $!; sleep 0.1; done
npm_config_registry=http://127.0.0.1:$(cat port)
export HOME="$2" npm_config_registry npm_config_prefix="$2/npm" npm_config_update_notifier=false PATH="$2/npm/bin:$PATH"
export MESHNODE_DATA_DIR="$2/data" # as root, the node would otherwise leave /var/lib/meshnode on this machine
npm install -g --no-audit --no-fund meshnode
meshnode version
cp "$3" server.js
meshnode run server.js >said 2>&1 &
node=$!
curl -fsS --retry 60 --retry-delay 1 --retry-all-errors http://localhost:3000/ || { cat said; exit 1; }
kill -INT $node
wait $node
npm uninstall -g meshnode
left=$(find npm ! -type d)
[ -z "$left" ] || { echo "npm left behind: $left"; exit 1; }
