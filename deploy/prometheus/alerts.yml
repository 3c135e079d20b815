# One job for each cluster, with a name that begins with `atoll`. What to do about each: docs/monitoring.md.
groups:
  - name: atoll
    rules:
      - alert: AtollNoLeader
        expr: max by (job, keyspace) (atoll_raft_leader) == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "{{ $labels.keyspace }} has no leader" }
      - alert: AtollRequestsFail
        expr: sum by (job, instance) (increase(atoll_errors_total[1m])) > 0
        for: 2m
        labels: { severity: critical }
        annotations: { summary: "clients of {{ $labels.instance }} are answered CLUSTERDOWN or UNKNOWN" }
      - alert: AtollDisksStalled
        expr: atoll_raft_stalled == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "too many disks of {{ $labels.keyspace }} do not sync" }
      - alert: AtollDiskShort
        expr: atoll_disk_shortage > 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "the disk of {{ $labels.instance }} is short of room" }
      - alert: AtollReplicasDisagree
        expr: max by (job, keyspace) (atoll_disputed) == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: "replicas of {{ $labels.keyspace }} differ, and the one that serves may be wrong" }
      - alert: AtollNodeDown
        expr: up{job=~"atoll.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is not scraped" }
      - alert: AtollPeerSilent
        expr: avg by (job, peer) (atoll_peer_silent) > 0.5
        for: 2m
        labels: { severity: warning }
        annotations: { summary: "node {{ $labels.peer }} is silent to most of its peers" }
      - alert: AtollLinkCut
        expr: atoll_peer_detour == 1 or (atoll_peer_silent == 1 and on (job, peer) avg by (job, peer) (atoll_peer_silent) <= 0.5)
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} has no link to node {{ $labels.peer }}, which others have" }
      - alert: AtollNotReady
        expr: atoll_ready == 0
        for: 10m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is not ready" }
      - alert: AtollDiskHangs
        expr: atoll_disk_hangs == 1
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "the disk of {{ $labels.instance }} does not sync" }
      - alert: AtollSwamped
        expr: atoll_swamped == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} cannot keep up with the messages of its peers" }
      - alert: AtollNodeSlow
        expr: max_over_time(atoll_slow[1m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is much slower than its peers, and lets them lead" }
      - alert: AtollReplicaLags
        expr: atoll_raft_last_index < on (job, keyspace) group_left max by (job, keyspace) (atoll_raft_applied_index offset 2m) unless atoll_damaged == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.keyspace }} is more than two minutes behind on {{ $labels.instance }}" }
      - alert: AtollDiskFilling
        expr: predict_linear(atoll_disk_headroom_bytes[1h], 6 * 3600) < 0
        for: 30m
        labels: { severity: warning }
        annotations: { summary: "the disk of {{ $labels.instance }} will be short within six hours" }
      - alert: AtollMemoryShort
        expr: atoll_memory_used_bytes > 0.9 * (atoll_memory_limit_bytes > 0)
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} is near its ceiling, above which writes that add are refused" }
      - alert: AtollReplicaUnsound
        expr: atoll_damaged + atoll_quarantined + atoll_in_doubt > 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.keyspace }} is damaged, in doubt or has diverged on {{ $labels.instance }}" }
      - alert: AtollLogRots
        expr: increase(atoll_log_flaws_total[1h]) > 0 or atoll_log_flawed == 1
        for: 0m
        labels: { severity: warning }
        annotations: { summary: "a file of the log of {{ $labels.instance }} was found damaged" }
      - alert: AtollClockWrong
        expr: atoll_clock_ahead_milliseconds != 0 or atoll_clock_faster_ppm != 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "the clock of {{ $labels.instance }} is wrong" }
      - alert: AtollTimeStandsStill
        expr: atoll_keyspace_time_ahead_seconds > 60
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "nothing expires in a keyspace at {{ $labels.instance }}" }
      - alert: AtollCertificateEnds
        expr: atoll_tls_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "the certificate of {{ $labels.instance }} ends within a week" }
      - alert: AtollCertificateUnusable
        expr: atoll_tls_files_unusable == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} would not start, or be let in, with its files of TLS" }
      - alert: AtollUpgradeUnfinished
        expr: atoll_feature_level < atoll_feature_level_spoken
        for: 1d
        labels: { severity: warning }
        annotations: { summary: "{{ $labels.instance }} speaks a level that is not in force" }
