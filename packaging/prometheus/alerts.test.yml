# Unit tests for alerts.yml.
rule_files: [alerts.yml]
evaluation_interval: 15s

tests:
  - name: a rolling restart raises no alert
    interval: 1m
    input_series:
      - {series: 'up{job="lseq", instance="a"}', values: 1 0 1x20}
      - {series: 'up{job="lseq", instance="b"}', values: 1 1 1 0 1x18}
      - {series: 'lamport_seq_server_ready{job="lseq", instance="a"}', values: 1 stale 1x20}
      - {series: 'lamport_seq_server_ready{job="lseq", instance="b"}', values: 1 1 0 stale 1x18}
      - {series: 'lamport_seq_stopped{job="lseq", instance="a", sequence="orders"}', values: 0x22}
      - {series: 'lamport_seq_degraded{job="lseq", instance="a", sequence="orders"}', values: 0x22}
      - {series: 'lamport_seq_full_ratio{job="lseq", instance="a", sequence="orders"}', values: 0.8x22}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[20m])', eval_time: 20m, exp_samples: []}

  - name: a stop on several servers raises one alert
    interval: 1m
    input_series:
      - {series: 'lamport_seq_stopped{job="lseq", instance="a", sequence="orders"}', values: 0 1}
      - {series: 'lamport_seq_stopped{job="lseq", instance="b", sequence="orders"}', values: 0 1}
    alert_rule_test:
      - alertname: LseqSequenceStopped
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, job: lseq, sequence: orders}
            exp_annotations:
              summary: orders has stopped or was dropped, and issues no IDs.
              description: Do not restart the servers. The status page shows the cause and the fix.

  - name: an automatic recovery raises a warning for an hour, even before the first scrape
    interval: 1m
    input_series:
      - {series: 'lamport_seq_auto_recoveries_total{job="lseq", instance="a", sequence="orders"}', values: 0x69 1x80}
      - {series: 'lamport_seq_auto_recoveries_total{job="lseq", instance="b", sequence="tickets"}', values: _x70 1x80}
    alert_rule_test:
      - {alertname: LseqSequenceRecovered, eval_time: 69m, exp_alerts: []}
      - alertname: LseqSequenceRecovered
        eval_time: 71m
        exp_alerts:
          - exp_labels: {severity: warning, job: lseq, sequence: orders}
            exp_annotations:
              summary: orders was recovered automatically.
              description: The store crashed or was restored. Read the servers' logs, and run `lseq doctor`.
          - exp_labels: {severity: warning, job: lseq, sequence: tickets}
            exp_annotations:
              summary: tickets was recovered automatically.
              description: The store crashed or was restored. Read the servers' logs, and run `lseq doctor`.
      - {alertname: LseqSequenceRecovered, eval_time: 135m, exp_alerts: []}

  - name: one server is down, and the other is not ready
    interval: 1m
    input_series:
      - {series: 'up{job="lseq", instance="a"}', values: 0x10}
      - {series: 'up{job="lseq", instance="b"}', values: 1x10}
      - {series: 'lamport_seq_server_ready{job="lseq", instance="b"}', values: 0x10}
    alert_rule_test:
      - alertname: LseqNoServerReady
        eval_time: 1m
        exp_alerts: &no-server-ready
          - exp_labels: {severity: critical, job: lseq}
            exp_annotations:
              summary: No server is ready.
              description: Check the servers' logs, and that Prometheus can scrape them.
      - alertname: LseqServerNotReady
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: lseq, instance: a}
            exp_annotations:
              summary: a is down or not ready.
              description: Check its log. A rollout with a wrong store URL stops at the first server.
          - exp_labels: {severity: warning, job: lseq, instance: b}
            exp_annotations:
              summary: b is down or not ready.
              description: Check its log. A rollout with a wrong store URL stops at the first server.

  - name: every server is down
    interval: 1m
    input_series:
      - {series: 'up{job="lseq", instance="a"}', values: 0 0}
    alert_rule_test:
      - {alertname: LseqNoServerReady, eval_time: 1m, exp_alerts: *no-server-ready}

  - name: no server exists
    interval: 1m
    alert_rule_test:
      - {alertname: LseqNoServerReady, eval_time: 1m, exp_alerts: *no-server-ready}

  - name: one server cannot reach the store
    interval: 1m
    input_series:
      - {series: 'lamport_seq_degraded{job="lseq", instance="a", sequence="orders"}', values: 1 1}
      - {series: 'lamport_seq_degraded{job="lseq", instance="b", sequence="orders"}', values: 0 0}
    alert_rule_test:
      - {alertname: LseqReservationsFailing, eval_time: 15s, exp_alerts: []}
      - alertname: LseqReservationsFailing
        eval_time: 30s
        exp_alerts:
          - exp_labels: {severity: critical, job: lseq}
            exp_annotations:
              summary: A server cannot reserve IDs.
              description: Requests fail once its buffer is empty. Read its log, and run `lseq doctor`.

  - name: a server that has opened no sequence
    interval: 1m
    input_series:
      - {series: 'lamport_seq_server_degraded{job="lseq", instance="a"}', values: 1 0}
    alert_rule_test:
      - alertname: LseqReservationsFailing
        eval_time: 30s
        exp_alerts:
          - exp_labels: {severity: critical, job: lseq}
            exp_annotations:
              summary: A server cannot reserve IDs.
              description: Requests fail once its buffer is empty. Read its log, and run `lseq doctor`.
      - {alertname: LseqReservationsFailing, eval_time: 1m, exp_alerts: []}

  - name: an outage raises one alert, and another when 20 minutes are left
    interval: 1m
    input_series:
      - {series: 'lamport_seq_degraded{job="lseq", instance="a", sequence="orders"}', values: 1x50 0}
      - {series: 'lamport_seq_degraded{job="lseq", instance="a", sequence="users"}', values: 1x50 0}
      - {series: 'lamport_seq_degraded{job="lseq", instance="b", sequence="orders"}', values: 1x50 0}
      - {series: 'lamport_seq_degraded{job="lseq", instance="b", sequence="users"}', values: 1x50 0}
      - {series: 'lamport_seq_reserve_seconds{job="lseq", instance="a", sequence="orders"}', values: 3600-60x51}
      - {series: 'lamport_seq_reserve_seconds{job="lseq", instance="a", sequence="users"}', values: 3660-60x51}
      - {series: 'lamport_seq_reserve_seconds{job="lseq", instance="b", sequence="orders"}', values: 3720-60x51}
    alert_rule_test:
      - alertname: LseqReservationsFailing
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, job: lseq}
            exp_annotations:
              summary: A server cannot reserve IDs.
              description: Requests fail once its buffer is empty. Read its log, and run `lseq doctor`.
      - {alertname: LseqReserveLow, eval_time: 40m45s, exp_alerts: []}
      - alertname: LseqReserveLow
        eval_time: 45m
        exp_alerts:
          - exp_labels: {severity: critical, job: lseq}
            exp_annotations:
              summary: A server runs out of IDs in 15m 0s.
              description: Do not restart the servers. Bring back the database that their logs name.
      - {alertname: LseqReserveLow, eval_time: 51m, exp_alerts: []}

  - name: a short reserve raises only a warning while its server can reserve more
    interval: 1m
    input_series:
      - {series: 'lamport_seq_degraded{job="lseq", instance="a", sequence="orders"}', values: 0x10}
      - {series: 'lamport_seq_server_ahead_seconds{job="lseq", instance="a"}', values: 3600x10}
      - {series: 'lamport_seq_degraded{job="lseq", instance="b", sequence="orders"}', values: 1x5}
      - {series: 'lamport_seq_reserve_seconds{job="lseq", instance="a", sequence="orders"}', values: 60x10}
      - {series: 'lamport_seq_reserve_seconds{job="lseq", instance="b", sequence="orders"}', values: 3600x5}
    alert_rule_test:
      - {alertname: LseqReserveLow, eval_time: 5m, exp_alerts: []}
      - alertname: LseqReserveShort
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: lseq, sequence: orders}
            exp_annotations:
              summary: The buffer of orders lasts for only 1m 0s.
              description: Postpone database maintenance, and see the limits in the production guide.

  - name: a sequence is nearly full
    interval: 1m
    input_series:
      - {series: 'lamport_seq_full_ratio{job="lseq", instance="a", sequence="orders"}', values: 0.93x15}
    alert_rule_test:
      - alertname: LseqSequenceNearlyFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: lseq, sequence: orders}
            exp_annotations:
              summary: orders is 93% full.
              description: Once every column can hold larger IDs, widen its bounds with `lseq alter`.

  - name: a small volume fills, and a large disk still has room
    interval: 1m
    input_series:
      - {series: 'lamport_seq_watermark_volume_free_bytes{job="lseq", instance="a"}', values: 314572800x9 209715200x9}
      - {series: 'lamport_seq_watermark_volume_size_bytes{job="lseq", instance="a"}', values: 1073741824x20}
      - {series: 'lamport_seq_watermark_volume_free_bytes{job="lseq", instance="b"}', values: 5000000000x20}
      - {series: 'lamport_seq_watermark_volume_size_bytes{job="lseq", instance="b"}', values: 100000000000x20}
    alert_rule_test:
      - {alertname: LseqVolumeNearlyFull, eval_time: 9m, exp_alerts: []}
      - alertname: LseqVolumeNearlyFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: lseq, instance: a}
            exp_annotations:
              summary: The watermark volume of a has 200MiB free.
              description: Enlarge the volume before it is full. Do not delete watermarks.
