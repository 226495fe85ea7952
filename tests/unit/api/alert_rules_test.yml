# What the alert rules for Prometheus say of a pair: `promtool test rules alert_rules_test.yml`.
rule_files: [../../../docs/examples/prometheus/haven-rules.yml]
evaluation_interval: 15s
tests:
  - name: a planned move alarms nobody, though alpha is asked a minute late
    interval: 1m
    input_series:
      - {series: 'haven_group_active{job="haven", instance="alpha", group="web"}', values: "1 1 1 0 0 0"}
      - {series: 'haven_group_active{job="haven", instance="beta", group="web"}', values: "0 0 1 1 1 1"}
    alert_rule_test:
      - {eval_time: 2m, alertname: HavenTwoOwners}
      - {eval_time: 5m, alertname: HavenTwoOwners}

  - name: a split is told, and what runs everywhere is none
    interval: 1m
    input_series:
      - {series: 'haven_group_active{job="haven", instance="alpha", group="web"}', values: "1x9"}
      - {series: 'haven_group_active{job="haven", instance="beta", group="web"}', values: "1x9"}
      - {series: 'haven_group_active{job="haven", instance="alpha", group="all"}', values: "1x9"}
      - {series: 'haven_group_active{job="haven", instance="beta", group="all"}', values: "1x9"}
      - {series: 'haven_group_everywhere{job="haven", instance="alpha", group="all"}', values: "1x9"}
    alert_rule_test:
      - eval_time: 5m
        alertname: HavenTwoOwners
        exp_alerts:
          - exp_labels: {severity: critical, job: haven, group: web}
            exp_annotations:
              summary: "Group web runs on more than one node (split brain); check the network between the nodes"

  - name: an isolated node gives one alert about redundancy, and none about an outage
    interval: 1m
    input_series:
      - {series: 'haven_quorum{job="haven", instance="alpha"}', values: "1x9"}
      - {series: 'haven_quorum{job="haven", instance="beta"}', values: "1x9"}
      - {series: 'haven_quorum{job="haven", instance="gamma"}', values: "0x9"}
      - {series: 'haven_problem{job="haven", instance="alpha", code="node-offline", severity="redundancy-lost", object="node gamma", node="gamma"}', values: "1x9"}
      - {series: 'haven_problem{job="haven", instance="beta", code="node-offline", severity="redundancy-lost", object="node gamma", node="gamma"}', values: "1x9"}
      - {series: 'haven_problem{job="haven", instance="gamma", code="no-quorum", severity="service-down", object="cluster shop"}', values: "1x9"}
    alert_rule_test:
      - {eval_time: 5m, alertname: HavenServiceDown}
      - eval_time: 5m
        alertname: HavenRedundancyLost
        exp_alerts:
          - exp_labels: {severity: warning, job: haven, code: node-offline, object: node gamma, node: gamma}
            exp_annotations: {summary: "Redundancy lost: node gamma (gamma): node-offline; run 'haven health' for the cause and the remedy"}

  - name: a cluster without quorum is an outage until the problem clears, whatever other clusters report
    interval: 1m
    input_series:
      - {series: 'haven_quorum{job="haven", instance="alpha"}', values: "0x4 1x4"}
      - {series: 'haven_quorum{job="haven-db", instance="db1"}', values: "1x9"}
      - {series: 'haven_problem{job="haven", instance="alpha", code="no-quorum", severity="service-down", object="cluster shop"}', values: "1x4 stale"}
    alert_rule_test:
      - eval_time: 2m
        alertname: HavenServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, job: haven, code: no-quorum, object: cluster shop}
            exp_annotations: {summary: "Service down: cluster shop: no-quorum; run 'haven health' for the cause and the remedy"}
      - {eval_time: 6m, alertname: HavenServiceDown}

  - name: maintenance is reported after twelve hours, and other warnings after five minutes
    interval: 5m
    input_series:
      - {series: 'haven_quorum{job="haven", instance="alpha"}', values: "1x150"}
      - {series: 'haven_problem{job="haven", instance="alpha", code="maintenance", severity="warning", object="cluster shop"}', values: "1x150"}
      - {series: 'haven_problem{job="haven", instance="alpha", code="config-differs", severity="warning", object="cluster shop"}', values: "1x150"}
    alert_rule_test:
      - {eval_time: 4m, alertname: HavenWarning}
      - {eval_time: 11h, alertname: HavenMaintenanceForgotten}
      - eval_time: 6m
        alertname: HavenWarning
        exp_alerts:
          - exp_labels: {severity: warning, job: haven, code: config-differs, object: cluster shop}
            exp_annotations: {summary: "Warning: cluster shop: config-differs; run 'haven health' for the cause and the remedy"}
      - eval_time: 12h10m
        alertname: HavenMaintenanceForgotten
        exp_alerts:
          - exp_labels: {severity: warning, job: haven}
            exp_annotations: {summary: "Maintenance mode has been on for twelve hours; no group fails over until you run 'haven maintenance off'"}

  - name: a health that stays unknown is reported
    interval: 1m
    input_series:
      - {series: 'haven_info{job="haven", instance="alpha"}', values: "1x15"}
      - {series: 'haven_info{job="haven", instance="beta"}', values: "1x15"}
      - {series: 'haven_health{job="haven", instance="alpha", state="ok"}', values: "0x2 1x12"}
      - {series: 'haven_health{job="haven", instance="beta", state="ok"}', values: "0x15"}
      - {series: 'haven_health{job="haven", instance="beta", state="unknown"}', values: "1x15"}
    alert_rule_test:
      - eval_time: 12m
        alertname: HavenHealthUnknown
        exp_alerts:
          - exp_labels: {severity: warning, job: haven, instance: beta}
            exp_annotations: {summary: "beta cannot determine the health of the cluster; run 'haven health' there"}

  - name: five moves within an hour
    interval: 5m
    input_series:
      - {series: 'haven_takeover_seconds_count{job="haven", instance="alpha", group="web", reason="planned"}', values: "0 0 1 2 3 4 5 6 6 6 6 6 6"}
      - {series: 'haven_takeover_seconds_count{job="haven", instance="alpha", group="db", reason="planned"}', values: "0 0 0 0 1 1 1 1 1 1 1 1 1"}
    alert_rule_test:
      - eval_time: 1h
        alertname: HavenMovesOften
        exp_alerts:
          - exp_labels: {severity: warning, job: haven, group: web}
            exp_annotations: {summary: "Group web has moved 6 times within an hour"}
