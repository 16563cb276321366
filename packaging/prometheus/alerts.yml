# Alert rules for `lseq serve`. Test them with `promtool test rules alerts.test.yml`.
groups:
  - name: lseq
    rules:
      - alert: LseqSequenceStopped
        expr: max without (instance) (lamport_seq_stopped) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.sequence }} has stopped or was dropped, and issues no IDs."
          description: Do not restart the servers. The status page shows the cause and the fix.

      - alert: LseqNoServerReady
        expr: >-
          max without (instance) (lamport_seq_server_ready or 0 * up{job="lseq"}) == 0
          or absent(up{job="lseq"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No server is ready.
          description: Check the servers' logs, and that Prometheus can scrape them.

      - alert: LseqReservationsFailing
        # An outage affects every sequence, so there is one alert for all of them.
        expr: >-
          max without (instance, sequence) (lamport_seq_server_degraded or lamport_seq_degraded) == 1
        # Half of the default `--ahead`, so that the alert fires before the buffers are empty.
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: A server cannot reserve IDs.
          description: Requests fail once its buffer is empty. Read its log, and run `lseq doctor`.

      - alert: LseqReserveLow
        # A small sequence can have a short reserve on a healthy server.
        expr: >-
          min without (instance, sequence)
          (lamport_seq_reserve_seconds < 20 * 60 and lamport_seq_degraded == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "A server runs out of IDs in {{ $value | humanizeDuration }}."
          description: Do not restart the servers. Bring back the database that their logs name.

      - alert: LseqReserveShort
        expr: >-
          min without (instance)
          ((lamport_seq_reserve_seconds < ignoring (sequence) group_left lamport_seq_server_ahead_seconds)
          and lamport_seq_degraded == 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The buffer of {{ $labels.sequence }} lasts for only {{ $value | humanizeDuration }}."
          description: Postpone database maintenance, and see the limits in the production guide.

      - alert: LseqSequenceRecovered
        # The second part covers a recovery before the first scrape of the sequence.
        expr: >-
          max without (instance) (increase(lamport_seq_auto_recoveries_total[1h]) > 0
          or (lamport_seq_auto_recoveries_total > 0 unless lamport_seq_auto_recoveries_total offset 1h))
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.sequence }} was recovered automatically."
          description: The store crashed or was restored. Read the servers' logs, and run `lseq doctor`.

      - alert: LseqServerNotReady
        expr: lamport_seq_server_ready == 0 or up{job="lseq"} == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is down or not ready."
          description: Check its log. A rollout with a wrong store URL stops at the first server.

      - alert: LseqVolumeNearlyFull
        # 1 GiB is room for millions of keys, so a large disk that has it free is not nearly full.
        expr: >-
          lamport_seq_watermark_volume_free_bytes < lamport_seq_watermark_volume_size_bytes / 5
          and lamport_seq_watermark_volume_free_bytes < 2 ^ 30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The watermark volume of {{ $labels.instance }} has {{ $value | humanize1024 }}B free."
          description: Enlarge the volume before it is full. Do not delete watermarks.

      - alert: LseqSequenceNearlyFull
        expr: max without (instance) (lamport_seq_full_ratio) > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.sequence }} is {{ $value | humanizePercentage }} full."
          description: Once every column can hold larger IDs, widen its bounds with `lseq alter`.
