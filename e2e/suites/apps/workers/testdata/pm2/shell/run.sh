#!/bin/sh
exec node main.js "$1" "$MODE"
