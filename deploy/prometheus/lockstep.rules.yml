# What an operator is woken for (severity: page), and what can wait until the morning (severity: ticket). Each alert names its section of
# docs/reference/runbook.md. To test them: promtool test rules *.test.yml
#
# A node that is gone takes its series along, so a sum over them does not become 0: it vanishes. Each rule about an active node therefore asks
# which clusters have no such series, and `absent` covers the case that nothing of a cluster is left.
#
# A burst must not page. One sample can be seen by two evaluations, so a page waits for at least two scrape intervals, unless a single
# occurrence needs an operator (engines that differ, a stopped engine).
groups:
  - name: lockstep-trading
    rules:
      - alert: LockstepNothingCommitted
        expr: >
          max by (cluster) (delta(lockstep_sequencer_committed_position[30s])) <= 0
          or (group by (cluster) (lockstep_ready) unless on (cluster) lockstep_sequencer_committed_position)
          or absent(lockstep_sequencer_committed_position)
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: nothing is committed, so clients get no reports"
          description: "No acknowledged order is at risk. `lockstep status` shows whether a sequencer leads and how many loggers run: start what is missing."
          runbook: "docs/reference/runbook.md#where-to-look"
      - alert: LockstepNobodyLeads
        expr: >
          (group by (cluster) (lockstep_ready) unless on (cluster) (lockstep_sequencer_leading == 1))
          or absent(lockstep_sequencer_leading)
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: no sequencer leads"
          description: "No data is at risk. Start a sequencer; if one runs, look at the supervisors and the loggers."
          runbook: "docs/reference/runbook.md#a-sequencer-fails"
      - alert: LockstepNobodySpeaks
        expr: >
          (group by (cluster) (lockstep_ready) unless on (cluster) (lockstep_engine_hot == 1))
          or absent(lockstep_engine_hot)
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: no engine is hot"
          description: "No data is at risk. Start an engine; if `lockstep status` says STOPPED BEFORE FRAME, a command makes engines panic."
          runbook: "docs/reference/runbook.md#the-hot-engine-fails"
      - alert: LockstepNoGateway
        expr: >
          (group by (cluster) (lockstep_ready) unless on (cluster) (lockstep_gateway_open == 1))
          or absent(lockstep_gateway_open)
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: no gateway takes clients"
          description: "No data is at risk. Start a gateway; it needs a majority of the supervisors."
          runbook: "docs/reference/runbook.md#a-gateway-fails"
      - alert: LockstepNoSupervisorLeads
        expr: >
          (group by (cluster) (lockstep_ready) unless on (cluster) (lockstep_supervisor_leading == 1))
          or absent(lockstep_supervisor_leading)
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: no supervisor leads"
          description: "No data is at risk and trading continues, but no failed sequencer is replaced. Start supervisors until a majority runs."
          runbook: "docs/reference/runbook.md#supervisors-fail"
      - alert: LockstepVotesMissing
        expr: max by (cluster) (lockstep_supervisor_votes_missing) > 0
        for: 10s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: too few voting loggers are left"
          description: "Acknowledged orders are at risk only if you accept a loss. Start all loggers that can be started before you type `lockstep recover --accept-loss`. If all run and this alert stays: docs/reference/runbook.md#the-power-was-cut."
          runbook: "docs/reference/runbook.md#a-majority-of-the-loggers-is-gone"
      - alert: LockstepHistoryLost
        expr: lockstep_logger_lost_history > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.node }} holds acknowledged orders that the cluster has lost"
          description: "Data is at risk: this logger may have the only copy. Delete none of its files, and halt trading until you know what was lost."
          runbook: "docs/reference/runbook.md#acknowledged-orders-were-lost"
      - alert: LockstepClientsUnserved
        expr: max by (cluster) (lockstep_ready{role="gateway"}) == 0 and on (cluster) (lockstep_gateway_open == 1)
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: no gateway can serve its clients"
          description: "No data is at risk. `lockstep status` has each gateway's reason, and `lockstep status --network` shows which hosts hear each other."
          runbook: "docs/reference/runbook.md#a-node-reports-a-problem"
      - alert: LockstepEnginesDiffer
        expr: max by (cluster) (lockstep_supervisor_dispute_open) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: the engines differ"
          description: "Reports of the wrong engine are at risk, if it was hot. New orders are rejected until both have executed the log again: wait, then find the cause."
          runbook: "docs/reference/runbook.md#the-engines-differ"
      - alert: LockstepEngineStopped
        expr: lockstep_engine_stopped > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.node }} stops before a command that made it panic"
          description: "No data is at risk. Start all engines, then `lockstep quarantine` shows the command and skips it."
          runbook: "docs/reference/runbook.md#a-poison-command"
      # A burst keeps a rate above 0 for its whole window, so the second condition has a window much shorter than `for`. It ignores the
      # reason, which may change during one overload. `irate` covers scrape intervals that put only one sample into that window.
      - alert: LockstepOrdersShed
        expr: >
          sum by (cluster, reason) (rate(lockstep_gateway_orders_shed_total[1m])) > 0
          and on (cluster) (rate(lockstep_gateway_orders_shed_total[15s]) > 0 or irate(lockstep_gateway_orders_shed_total[1m]) > 0)
        for: 45s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: gateways reject new orders ({{ $labels.reason }})"
          description: "No data is at risk. The reason names the part that is behind: look at its host, cores and disk."
          runbook: "docs/reference/runbook.md#gateways-reject-new-orders"
      - alert: LockstepIdentifiersUsedUp
        expr: >
          lockstep_engine_client_order_ids / lockstep_engine_client_order_ids_limit > 0.95
          or lockstep_engine_resting_orders / lockstep_engine_resting_orders_limit > 0.95
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.node }}: {{ $value | humanizePercentage }} of the capacity for client order ids or resting orders is used"
          description: "No data is at risk, but when it is full every new order of every member is rejected. Limit the member that uses it up."
          runbook: "docs/reference/runbook.md#the-exchange-runs-out-of-identifiers"
      - alert: LockstepDiskFull
        expr: lockstep_disk_free_bytes{role="logger"} / lockstep_disk_size_bytes < 0.03
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.node }}: {{ $value | humanizePercentage }} of the disk is free"
          description: "A logger without disk space acknowledges nothing, and two of them stop trading. Free some space, and delete no segment."
          runbook: "docs/reference/runbook.md#disk-space"

  - name: lockstep-redundancy
    rules:
      # The targets that are loggers. `up` has no cluster or role, so this rule repeats its own last result for as long as a target is down.
      - record: lockstep:logger_targets
        expr: >
          group by (cluster, job, instance) (lockstep_ready{role="logger"})
          or (last_over_time(lockstep:logger_targets[1h]) and on (job, instance) up == 0)
      - record: lockstep:loggers_running
        expr: count by (cluster) (lockstep_ready{role="logger"})
      # A logger is down and the others are at most a bare majority, as when one host of three is dead. The second line needs no history, so
      # it also holds if Prometheus has never seen the dead logger: two loggers tolerate no failure. `for` allows a restart of two minutes.
      - alert: LockstepRedundancyLost
        expr: >
          (lockstep:loggers_running < count by (cluster) (lockstep:logger_targets)) <= count by (cluster) (lockstep:logger_targets) / 2 + 1
          or (lockstep:loggers_running == 2 and on () up{job="lockstep"} == 0)
        for: 2m30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: a logger or its host is down ({{ $value }} still running), and the next failure stops trading"
          description: "No data is at risk while a majority of the loggers runs. `lockstep status` shows which nodes are silent: start them, or replace their host. Stop no other node."
          runbook: "docs/reference/runbook.md#a-logger-fails"
      # Prometheus may still reach a host that its peers do not, and the nodes of that host still hear each other. The signs are a supervisor
      # that does not know the leader, and a logger that stands still while the others commit. A logger that catches up acknowledges 0.
      - alert: LockstepHostCutOff
        expr: >
          ((lockstep_ready{role="supervisor"} == 0 unless on (cluster, node) lockstep_supervisor_knows_leader == 1)
            and on (cluster) lockstep_supervisor_leading == 1)
          or ((lockstep_logger_acknowledged_position > 0 and changes(lockstep_logger_acknowledged_position[1m]) == 0)
            and on (cluster) delta(lockstep_sequencer_committed_position[1m]) > 0)
        for: 2m30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.node }} runs, but the cluster continues without it"
          description: "No data is at risk, but the next failure may stop trading. `lockstep status --network` shows which hosts hear each other; if all do, look at its disk. Stop no other node."
          runbook: "docs/reference/runbook.md#the-network-is-cut-or-loses-datagrams"
      - alert: LockstepNodeDown
        expr: up{job="lockstep"} == 0
        for: 15s
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "No data is at risk while a majority of the loggers runs. Start it again: it fetches by itself what it missed."
          runbook: "docs/reference/runbook.md#where-to-look"
      - alert: LockstepNodeNotReady
        expr: lockstep_ready == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} cannot do its work"
          description: "http://{{ $labels.instance }}/readyz has the reason."
          runbook: "docs/reference/runbook.md#where-to-look"
      - alert: LockstepOneDeathFromSilence
        expr: count by (cluster, role) (lockstep_ready{role=~"engine|sequencer"} == 1) < 2
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: only one {{ $labels.role }} is left that can do its work"
          description: "Its failure would stop trading. Start the other one."
          runbook: "docs/reference/runbook.md#where-to-look"
      - alert: LockstepLoggerDoesNotVote
        expr: lockstep_logger_votes == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} does not vote"
          description: "It keeps the log, but the next failure of a logger may stop trading. Its log says what it waits for; stop no other logger before it votes."
          runbook: "docs/reference/runbook.md#a-logger-does-not-vote"
      - alert: LockstepNodeHasProblem
        expr: lockstep_problems > 0
        for: 15s
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} runs and cannot do its work"
          description: "http://{{ $labels.instance }}/readyz and `lockstep status` have the reason and the action."
          runbook: "docs/reference/runbook.md#a-node-reports-a-problem"
      - alert: LockstepThreadHangs
        expr: lockstep_duty_cycle_age_seconds > 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} hangs: the last duty cycle of its slowest thread began {{ $value }} s ago"
          description: "Look at the host: a paused virtual machine, a disk that does not answer, a core that is taken."
          runbook: "docs/reference/runbook.md#where-to-look"
      - alert: LockstepFailsOver
        expr: sum by (cluster, role) (increase(lockstep_takeovers_total[15m])) > 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: the active {{ $labels.role }} changes again and again"
          description: "`lockstep events` has the reasons. Usually a host is held up for longer than timing.failover or timing.takeover: give its nodes cores, or raise the timeout."
          runbook: "docs/reference/runbook.md#the-successor-takes-over-needlessly"

  - name: lockstep-health
    rules:
      - alert: LockstepLoggerBehind
        expr: >
          max by (cluster) (lockstep_sequencer_committed_position) - on (cluster) group_right ()
          lockstep_logger_acknowledged_position > 10000
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} is {{ $value }} frames behind what is committed"
          description: "Until it has caught up, the next failure of a logger may stop trading. Look at its disk and its network."
          runbook: "docs/reference/runbook.md#a-logger-fails"
      - alert: LockstepDiskSlow
        expr: >
          histogram_quantile(0.99, sum by (cluster, node, le) (rate(lockstep_logger_sync_seconds_bucket[5m]))) > 0.2
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }}: the disk needs {{ $value }} s to confirm a write"
          description: "With durability = \"synced\" clients wait for it; with \"written\" a power cut of all hosts takes more. Find what else writes to that disk, or replace it."
          runbook: "docs/reference/runbook.md#where-to-look"
      - alert: LockstepDiskFills
        expr: >
          lockstep_disk_free_bytes / lockstep_disk_size_bytes < 0.15
          or (predict_linear(lockstep_disk_free_bytes[1h], 8 * 3600) < 0 and lockstep_disk_free_bytes / lockstep_disk_size_bytes < 0.5)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }}: the disk fills"
          description: "Less than 15 % is free, or it will be full within eight hours. Move archived segments to another disk."
          runbook: "docs/reference/runbook.md#disk-space"
      - alert: LockstepDiskFullSoon
        expr: >
          predict_linear(lockstep_disk_free_bytes[1d], 14 * 86400) < 0
          and lockstep_disk_free_bytes offset 6h
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }}: the disk will be full within 14 days"
          description: "That is the rate of the last day. `lockstep disk` shows which files grow and how long they are kept: give them an archive on another disk, or this node a larger one."
          runbook: "docs/reference/runbook.md#disk-space"
      - alert: LockstepArchiveFails
        expr: lockstep_archive_failing > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} cannot write to its archive"
          description: "Files stay on the node's own disk, which fills. Its log has the reason: check that the archive directory is mounted, writable and not full."
          runbook: "docs/reference/runbook.md#disk-space"
      - alert: LockstepSnapshotFailing
        expr: lockstep_engine_snapshot_failing > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} cannot write a usable snapshot"
          description: "Earlier snapshots are kept, but restarts take longer and nothing more is archived. `lockstep status` has the reason."
          runbook: "docs/reference/runbook.md#a-snapshot-or-timer-fails"
      # A day leaves time to decide against a rollback.
      - alert: LockstepUpgradeIncomplete
        expr: min by (cluster) (lockstep_engine_upgrade_incomplete) > 0
        for: 1d
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: the upgrade waits for its last step"
          description: "The new release's rules, and the fixes in them, are not active. `lockstep status` names the command."
          runbook: "docs/reference/runbook.md#an-upgrade-waits-for-its-last-step"
      - alert: LockstepTimersLost
        expr: max by (cluster) (increase(lockstep_engine_lost_timers_total[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: a timer of the service panicked or was quarantined"
          description: "Its work was not done. The engines' logs have the panic."
          runbook: "docs/reference/runbook.md#a-snapshot-or-timer-fails"
      - alert: LockstepDamageNotRepaired
        expr: lockstep_logger_damaged_files > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.node }} has {{ $value }} damaged files that it could not repair"
          description: "Data is at risk if no other copy is intact. Its log names the files. Start all loggers, make the archive available, and delete nothing."
          runbook: "docs/reference/runbook.md#a-loggers-log-is-damaged"
      # A repair at the start is counted before the first scrape, where `increase` does not see it.
      - alert: LockstepDamageRepaired
        expr: >
          increase(lockstep_logger_repairs_total[1d]) > 0
          or (lockstep_logger_repairs_total > 0 and on (cluster, node) time() - process_start_time_seconds < 86400)
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} has repaired damaged files within the last day"
          description: "No data was lost. Check that disk (`dmesg`, SMART), and replace it if the damage recurs."
          runbook: "docs/reference/runbook.md#a-loggers-log-is-damaged"
      - alert: LockstepIdentifiersRunOut
        expr: >
          lockstep_engine_client_order_ids / lockstep_engine_client_order_ids_limit > 0.7
          or lockstep_engine_resting_orders / lockstep_engine_resting_orders_limit > 0.7
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }}: {{ $value | humanizePercentage }} of the capacity for client order ids or resting orders is used"
          description: "Find the member that uses it up before it is full."
          runbook: "docs/reference/runbook.md#the-exchange-runs-out-of-identifiers"
      - alert: LockstepUnpaidDebts
        expr: max by (cluster) (lockstep_engine_unpaid_debts) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $value }} balances are below zero after a bust or correction"
          description: "Their owners had spent what was taken back. The operators' page lists them."
          runbook: "docs/reference/runbook.md#a-bust-has-left-a-debt"

      - alert: LockstepLimitNearlyReached
        expr: >
          max by (cluster, limit) (lockstep_engine_limit_used{limit!="trades"})
          / on (cluster, limit) max by (cluster, limit) (lockstep_engine_limit) > 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: {{ $value | humanizePercentage }} of the limit `{{ $labels.limit }}` is used"
          description: "At the limit the exchange rejects more. `lockstep raise-limit {{ $labels.limit }} VALUE` raises it while trading continues."
          runbook: "docs/reference/runbook.md#the-exchange-runs-out-of-identifiers"
      - alert: LockstepDatagramsLost
        expr: rate(lockstep_messages_missed_total[5m]) > 100
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} requests {{ $value }} lost messages a second again"
          description: "Full socket buffers (RcvbufErrors), a switch that floods or forgets groups, or a card whose ring is too short: docs/reference/hosts.md."
          runbook: "docs/reference/runbook.md#the-network-is-cut-or-loses-datagrams"
      - alert: LockstepOrdersSlow
        expr: >
          histogram_quantile(0.99, sum by (cluster, le) (rate(lockstep_gateway_order_seconds_bucket{until="told"}[1m]))) > 0.01
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: one order in a hundred takes more than {{ $value }} s"
          description: "`lockstep hops` shows where the time goes."
          runbook: "docs/reference/runbook.md#where-to-look"
      - alert: LockstepFilesRunOut
        expr: process_open_fds{role!=""} / process_max_fds > 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} has nearly as many files and connections open as it may"
          description: "Raise LimitNOFILE= of its unit and restart it."
          runbook: "docs/reference/runbook.md#where-to-look"

  - name: lockstep-copies
    rules:
      # A supervisor that starts has completed none, and takes one as soon as it leads.
      - alert: LockstepBackupOld
        expr: >
          time() - max by (cluster) (lockstep_backup_completed_timestamp_seconds) > 2 * max by (cluster) (lockstep_backup_interval_seconds)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: the scheduled backups do not complete"
          description: "The loss of all hosts would take everything since the last one. The leading supervisor's log has the reason."
          runbook: "docs/reference/runbook.md#a-backup-is-old-or-damaged"
      - alert: LockstepBackupDamaged
        expr: max by (cluster) (lockstep_backup_damaged) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: a segment of the backup is missing or damaged"
          description: "A restore would end there. Point backup.to at an empty place."
          runbook: "docs/reference/runbook.md#a-backup-is-old-or-damaged"
      - alert: LockstepBackupVanished
        expr: max by (cluster) (lockstep_backup_vanished) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: backup.to holds no backup"
          description: "No backups are taken. Mount its storage or, if it is new, begin the backup with lockstep backup."
          runbook: "docs/reference/runbook.md#a-backup-is-old-or-damaged"
      - alert: LockstepBackupOfOtherLog
        expr: max by (cluster) (lockstep_backup_of_other_log) > 0
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: backup.to holds the backup of another log"
          description: "No backups are taken. Begin a backup in an empty place, and point backup.to there."
          runbook: "docs/reference/runbook.md#the-backup-is-of-another-log"
      - alert: LockstepSecondSiteDown
        expr: lockstep_relay_connected == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: the second site does not answer"
          description: "The loss of this site would take everything since. Check the link, `lockstep relay keep` and the relay's log."
          runbook: "docs/reference/runbook.md#the-second-site-lags-or-is-down"
      # The targets that are relays, remembered like those of loggers.
      - record: lockstep:relay_targets
        expr: >
          group by (cluster, node, job, instance) (lockstep_ready{role="relay"})
          or (last_over_time(lockstep:relay_targets[1h]) and on (job, instance) up == 0)
      - alert: LockstepRelayDown
        expr: lockstep:relay_targets unless on (cluster, node) lockstep_relay_connected
        for: 2m30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.node }} is down, so nothing reaches the second site"
          description: "The loss of this site would take everything since. Start the relay: it continues where the copy ends."
          runbook: "docs/reference/runbook.md#the-second-site-lags-or-is-down"
      - alert: LockstepSecondSiteLags
        expr: >
          lockstep_relay_connected == 1 and on (cluster, node) (
            lockstep_relay_delay_microseconds > 5e6
            or (delta(lockstep_relay_held_position[1m]) <= 0 and on (cluster) delta(lockstep_sequencer_committed_position[1m]) > 0)
          )
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: the second site is more than five seconds behind"
          description: "The loss of this site would take that much. Look at the link and at the other site's disk."
          runbook: "docs/reference/runbook.md#the-second-site-lags-or-is-down"
      - alert: LockstepCertificateExpires
        expr: lockstep_certificate_expiry_timestamp_seconds - time() < 21 * 86400
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }}: a certificate expires in {{ $value | humanizeDuration }}"
          description: "Then its clients, or the second site, cannot connect. Replace the file."
          runbook: "docs/reference/runbook.md#a-certificate-expires"

  - name: lockstep-access
    rules:
      - alert: LockstepReloadFails
        expr: lockstep_reload_failing > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} cannot reload its operators, passwords or certificates"
          description: "The earlier ones stay in force, and a restart would fail. Correct the file that its log names."
          runbook: "docs/reference/runbook.md#operators-or-secrets-need-attention"
      - alert: LockstepOperatorsMissing
        expr: max by (cluster) (lockstep_operators_missing) > 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.cluster }}: too few operators are left for some commands"
          description: "Those commands cannot be approved. Add an operator to cluster.toml on all hosts, without a restart."
          runbook: "docs/reference/runbook.md#operators-or-secrets-need-attention"
      - alert: LockstepAttemptsDenied
        expr: increase(lockstep_instructions_denied_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }} has denied an attempt without a valid signature or permission"
          description: "Nothing was executed. Its log describes the attempt."
          runbook: "docs/reference/runbook.md#operators-or-secrets-need-attention"

  - name: lockstep-web
    rules:
      - alert: LockstepWebhookBacklog
        expr: lockstep_webhook_backlog_age_seconds > 300
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }}: messages for the webhook {{ $labels.webhook }} have waited for {{ $value | humanizeDuration }}"
          description: "Nothing is lost, but all later messages wait. The node's log says why the receiver fails."
          runbook: "docs/reference/runbook.md#a-follower-fails"

  - name: lockstep-clocks
    rules:
      - alert: LockstepClockOffset
        expr: abs(lockstep_clock_offset_seconds) > 0.25 or abs(lockstep_clock_step_seconds) > 0.25
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.node }}: the system clock is off by {{ $value | humanizeDuration }}"
          description: "The cluster tolerates 0.5 s. Check the time service of that host (`chronyc tracking`)."
          runbook: "docs/reference/runbook.md#a-clock-is-wrong"
      # Nodes of older releases have neither clock metric. The rule is silent while a logger is one of them, as in a rolling upgrade.
      - alert: LockstepClocksDisagree
        expr: >
          group by (cluster) (lockstep_clock_step_seconds)
          unless on (cluster) lockstep_clock_offset_seconds
          unless on (cluster) (lockstep_ready{role="logger"} unless on (cluster, node) lockstep_clock_step_seconds)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: no majority of the loggers' hosts agrees on the time"
          description: "Check that a majority of the loggers runs, then correct the clocks of their hosts (`chronyc tracking`)."
          runbook: "docs/reference/runbook.md#a-clock-is-wrong"
      - alert: LockstepClusterClosed
        expr: max by (cluster) (lockstep_sequencer_cluster_closed) > 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: the cluster is closed, so nothing trades or pays"
          description: "It was restored, or a loss was accepted. Repeat the decisions since the time in `lockstep status`, then run `lockstep open`."
          runbook: "docs/reference/runbook.md#the-cluster-is-closed"
      - alert: LockstepLogTimeAhead
        expr: max by (cluster) (lockstep_sequencer_log_ahead_seconds) > 5
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.cluster }}: the log's time is {{ $value | humanizeDuration }} ahead of the present"
          description: "Correct the clocks first, then run `lockstep reset-time`."
          runbook: "docs/reference/runbook.md#a-clock-is-wrong"
