#!/bin/sh
# Applies a schema change exactly once. Run this script on every node. The node that gets the lock first applies the
# change. The other nodes wait for the lock, and then find that the change has been applied.
#
#     haven lock --wait 10m schema -- ./migrate.sh
set -e
done=$(psql -Atc "SELECT count(*) FROM migrations WHERE name = '2026-12'" shop)
[ "$done" = 0 ] || exit 0
psql -1 -v ON_ERROR_STOP=1 -f 2026-12.sql shop
