#!/bin/bash
# Arrays are bash's own.
all=("$@")
exec node report.js "${all[@]}"
