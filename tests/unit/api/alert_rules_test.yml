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

  - name: a group that runs nowhere, by the word of those who have a quorum
    interval: 1m
    input_series:
      - {series: 'haven_quorum{job="haven", instance="alpha"}', values: "1x9"}
      - {series: 'haven_quorum{job="haven", instance="beta"}', values: "0x9"}
      - {series: 'haven_group_state{job="haven", instance="alpha", group="web", state="started"}', values: "0x9"}
      - {series: 'haven_group_state{job="haven", instance="beta", group="web", state="started"}', values: "1x9"}
      - {series: 'haven_group_state{job="haven", instance="alpha", group="db", state="started"}', values: "1x9"}
      - {series: 'haven_group_state{job="haven", instance="beta", group="db", state="started"}', values: "0x9"}
    alert_rule_test:
      - {eval_time: 5m, alertname: HavenNoQuorum}
      - eval_time: 5m
        alertname: HavenGroupNotStarted
        exp_alerts:
          - exp_labels: {severity: critical, job: haven, group: web}
            exp_annotations: {summary: "Group web is not running on any node; run 'haven explain web' to see why"}

  - name: one link of two is down; the links of a node that is off are no news
    interval: 1m
    input_series:
      - {series: 'haven_link_up{job="haven", instance="alpha", peer="beta", link="1"}', values: "1x9"}
      - {series: 'haven_link_up{job="haven", instance="alpha", peer="beta", link="2"}', values: "0x9"}
      - {series: 'haven_link_up{job="haven", instance="alpha", peer="gamma", link="1"}', values: "0x9"}
      - {series: 'haven_node_state{job="haven", instance="alpha", peer="beta", state="offline"}', values: "0x9"}
      - {series: 'haven_node_state{job="haven", instance="alpha", peer="gamma", state="offline"}', values: "1x9"}
    alert_rule_test:
      - eval_time: 5m
        alertname: HavenLinkDown
        exp_alerts:
          - exp_labels: {severity: warning, job: haven, instance: alpha, peer: beta, link: "2"}
            exp_annotations: {summary: "alpha has lost contact with beta on link 2; another link still works"}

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
