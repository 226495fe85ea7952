# Prometheus alert rules for the metrics of haven-web(5). haven can send alerts itself (see haven-alerts(7)). Use these
# rules if you collect all alerts in one place. They also detect a failure that haven cannot report: haven being down on
# all nodes. Give each cluster its own Prometheus job, because groups in different clusters can have the same name. The
# job name must begin with "haven".
#
#   rule_files: [haven-rules.yml]
groups:
  - name: haven
    rules:
      - alert: HavenSilent
        expr: up{job=~"haven.*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond: the machine, havend or haven-web is down"

      - alert: HavenNoQuorum
        expr: max by (job) (haven_quorum) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node has quorum, so no group can start or fail over"

      # All nodes that have quorum report the same state for a group. A node without quorum is ignored.
      - alert: HavenGroupNotStarted
        expr: max by (job, group) (haven_group_state{state="started"} and on (instance) haven_quorum == 1) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} is not running on any node; run 'haven explain {{ $labels.group }}' to see why"

      # `for` must exceed the scrape interval, because the former node of a moved group might not have been scraped
      # again yet.
      - alert: HavenTwoOwners
        expr: sum by (job, group) (haven_group_active) > 1 unless on (job, group) haven_group_everywhere == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Group {{ $labels.group }} runs on more than one node (split brain); check the network between the nodes"

      - alert: HavenLinkDown
        expr: haven_link_up == 0 and on (instance, peer) haven_node_state{state="offline"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost contact with {{ $labels.peer }} on link {{ $labels.link }}; another link still works"

      - alert: HavenGroupFailed
        expr: max by (job, group, node) (haven_group_failed) == 1
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has failed on {{ $labels.node }} and avoids that node; fix the cause, then run 'haven clear {{ $labels.group }}'"

      - alert: HavenMovesOften
        expr: sum by (job, group) (increase(haven_takeover_seconds_count[1h])) > 4
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} has moved {{ $value | printf \"%.0f\" }} times within an hour"

      - alert: HavenCopyBehind
        expr: max by (job, group, node) (haven_copy_behind_seconds) > 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The replica of group {{ $labels.group }} on {{ $labels.node }} lags by {{ $value }} s"

      - alert: HavenMaintenanceForgotten
        expr: max by (job) (haven_maintenance) == 1
        for: 12h
        labels: {severity: warning}
        annotations:
          summary: "Maintenance mode has been on for twelve hours; no group fails over until you run 'haven maintenance off'"
