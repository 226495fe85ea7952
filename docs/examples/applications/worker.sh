#!/bin/sh
# A worker that runs while its group runs on this node. `haven run` starts the worker when the group starts, and stops
# the worker before the group moves to another node:
#
#     haven run --wait shop -- ./worker.sh
trap 'echo "the group leaves"; exit 0' TERM
while :; do
        echo "working for $HAVEN_GROUP, token $HAVEN_TOKEN"
        sleep 1
done
