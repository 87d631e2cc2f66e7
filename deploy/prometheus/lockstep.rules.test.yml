# promtool test rules lockstep.rules.test.yml
rule_files:
  - lockstep.rules.yml

evaluation_interval: 5s

# Each test asks which alerts fire: before anything happens none does, and then exactly those that belong there.
# `last_over_time` over ALERTS asks which have fired at any time. '1x12' is 13 samples.
tests:
  - name: all is well, and one engine that stands by dies
    interval: 5s
    input_series:
      - {series: 'lockstep_ready{cluster="demo", node="logger-1", role="logger"}', values: '1x60'}
      - {series: 'lockstep_ready{cluster="demo", node="engine-1", role="engine"}', values: '1x60'}
      - {series: 'lockstep_sequencer_committed_position{cluster="demo", node="sequencer-1", role="sequencer"}', values: '100+5x60'}
      - {series: 'lockstep_sequencer_leading{cluster="demo", node="sequencer-1", role="sequencer"}', values: '1x60'}
      - {series: 'lockstep_sequencer_leading{cluster="demo", node="sequencer-2", role="sequencer"}', values: '0x60'}
      - {series: 'lockstep_engine_hot{cluster="demo", node="engine-1", role="engine"}', values: '1x60'}
      - {series: 'lockstep_engine_hot{cluster="demo", node="engine-2", role="engine"}', values: '0x20 stale'}
      - {series: 'lockstep_gateway_open{cluster="demo", node="gateway-1", role="gateway"}', values: '1x60'}
      - {series: 'lockstep_supervisor_leading{cluster="demo", node="supervisor-1", role="supervisor"}', values: '1x60'}
    promql_expr_test:
      - &nothing
        {expr: 'group by (alertname) (ALERTS{alertstate="firing", severity="page"})', eval_time: 55s, exp_samples: []}
      - {expr: 'group by (alertname) (ALERTS{alertstate="firing", severity="page"})', eval_time: 4m, exp_samples: []}

  - name: all sequencers, engines, gateways and supervisors are gone, and their series with them
    interval: 5s
    input_series:
      - {series: 'lockstep_ready{cluster="demo", node="logger-1", role="logger"}', values: '1x60'}
      - {series: 'lockstep_sequencer_committed_position{cluster="demo", node="sequencer-1", role="sequencer"}', values: '100+5x12 stale'}
      - {series: 'lockstep_sequencer_leading{cluster="demo", node="sequencer-1", role="sequencer"}', values: '1x12 stale'}
      - {series: 'lockstep_engine_hot{cluster="demo", node="engine-1", role="engine"}', values: '1x12 stale'}
      - {series: 'lockstep_gateway_open{cluster="demo", node="gateway-1", role="gateway"}', values: '1x12 stale'}
      - {series: 'lockstep_supervisor_leading{cluster="demo", node="supervisor-1", role="supervisor"}', values: '1x12 stale'}
    promql_expr_test:
      - *nothing
      - expr: 'group by (alertname, cluster) (ALERTS{alertstate="firing", severity="page", cluster="demo"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="LockstepNothingCommitted", cluster="demo"}', value: 1}
          - {labels: '{alertname="LockstepNobodyLeads", cluster="demo"}', value: 1}
          - {labels: '{alertname="LockstepNobodySpeaks", cluster="demo"}', value: 1}
          - {labels: '{alertname="LockstepNoGateway", cluster="demo"}', value: 1}
          - {labels: '{alertname="LockstepNoSupervisorLeads", cluster="demo"}', value: 1}

  - name: the engines of one of two clusters are gone
    interval: 5s
    input_series:
      - {series: 'lockstep_ready{cluster="one", node="logger-1", role="logger"}', values: '1x60'}
      - {series: 'lockstep_ready{cluster="two", node="logger-1", role="logger"}', values: '1x60'}
      - {series: 'lockstep_engine_hot{cluster="one", node="engine-1", role="engine"}', values: '1x60'}
      - {series: 'lockstep_engine_hot{cluster="two", node="engine-1", role="engine"}', values: '1x12 stale'}
    promql_expr_test:
      - expr: 'group by (cluster) (ALERTS{alertstate="firing", alertname="LockstepNobodySpeaks"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{cluster="two"}', value: 1}

  - name: nothing is left of the only cluster
    interval: 5s
    input_series:
      - {series: 'lockstep_ready{cluster="demo", node="logger-1", role="logger"}', values: '1x12 stale'}
      - {series: 'lockstep_engine_hot{cluster="demo", node="engine-1", role="engine"}', values: '1x12 stale'}
    promql_expr_test:
      - expr: 'group by (alertname) (ALERTS{alertstate="firing", alertname="LockstepNobodySpeaks"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="LockstepNobodySpeaks"}', value: 1}

  - name: nothing is committed though a sequencer leads
    interval: 5s
    input_series:
      - {series: 'lockstep_ready{cluster="demo", node="logger-1", role="logger"}', values: '1x60'}
      - {series: 'lockstep_sequencer_committed_position{cluster="demo", node="sequencer-1", role="sequencer"}', values: '100+5x12 160x40'}
    promql_expr_test:
      - expr: 'group by (alertname) (ALERTS{alertstate="firing", alertname="LockstepNothingCommitted"})'
        eval_time: 55s
        exp_samples: []
      - expr: 'group by (alertname) (ALERTS{alertstate="firing", alertname="LockstepNothingCommitted"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="LockstepNothingCommitted"}', value: 1}

  - name: a burst of one second pages at no time
    interval: 5s
    input_series:
      - &committed {series: 'lockstep_sequencer_committed_position{cluster="demo", node="sequencer-1", role="sequencer"}', values: '100+5x90'}
      - &leader {series: 'lockstep_sequencer_leading{cluster="demo", node="sequencer-1", role="sequencer"}', values: '1x90'}
      - &hot {series: 'lockstep_engine_hot{cluster="demo", node="engine-1", role="engine"}', values: '1x90'}
      - &open {series: 'lockstep_gateway_open{cluster="demo", node="gateway-1", role="gateway"}', values: '1x90'}
      - &supervisor {series: 'lockstep_supervisor_leading{cluster="demo", node="supervisor-1", role="supervisor"}', values: '1x90'}
      - {series: 'lockstep_ready{cluster="demo", node="logger-1", role="logger"}', values: '1x90'}
      # The first burst falls between two scrapes, and the second spans a scrape.
      - {series: 'lockstep_gateway_orders_shed_total{cluster="demo", node="gateway-1", role="gateway", reason="gateway_full"}', values: '0x5 5000x11 7000 9000x20'}
      # One sample each, held for two evaluations.
      - {series: 'lockstep_supervisor_votes_missing{cluster="demo", node="supervisor-1", role="supervisor"}', values: '0x5 1 _ 0x30'}
      - {series: 'lockstep_engine_resting_orders{cluster="demo", node="engine-1", role="engine"}', values: '5x5 99 _ 5x30'}
      - {series: 'lockstep_engine_resting_orders_limit{cluster="demo", node="engine-1", role="engine"}', values: '100x40'}
      - {series: 'lockstep_disk_free_bytes{cluster="demo", node="logger-1", role="logger"}', values: '900x5 1 _ 900x30'}
      - {series: 'lockstep_disk_size_bytes{cluster="demo", node="logger-1", role="logger"}', values: '1000x40'}
      - {series: 'lockstep_sequencer_log_ahead_seconds{cluster="demo", node="sequencer-1", role="sequencer"}', values: '0x5 6 _ 0x30'}
      - {series: 'lockstep_logger_damaged_files{cluster="demo", node="logger-1", role="logger"}', values: '0x5 1 _ 0x30'}
    promql_expr_test:
      - {expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing", severity="page"}[1h]))', eval_time: 3m, exp_samples: []}

  - name: sustained shedding pages within a minute and resolves when it ends
    interval: 5s
    input_series:
      - {series: 'lockstep_gateway_orders_shed_total{cluster="steady", node="gateway-1", role="gateway", reason="gateway_full"}', values: '0+10x14 140x10'}
      - {series: 'lockstep_gateway_orders_shed_total{cluster="changing", node="gateway-1", role="gateway", reason="no_leader"}', values: '0+10x5 50x5 60+10x2 80x10'}
      - {series: 'lockstep_gateway_orders_shed_total{cluster="changing", node="gateway-1", role="gateway", reason="gateway_full"}', values: '0x5 10+10x5 60x13'}
      - {series: 'lockstep_gateway_orders_shed_total{cluster="rarely-scraped", node="gateway-1", role="gateway", reason="gateway_full"}', values: '0 _ _ _ 1 _ _ _ 2 _ _ _ 3 _ _ _ 3'}
    promql_expr_test:
      - {expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing", alertname="LockstepOrdersShed"}[1h]))', eval_time: 45s, exp_samples: []}
      - expr: 'group by (alertname, cluster) (ALERTS{alertstate="firing", alertname="LockstepOrdersShed"})'
        eval_time: 70s
        exp_samples:
          - {labels: '{alertname="LockstepOrdersShed", cluster="steady"}', value: 1}
          - {labels: '{alertname="LockstepOrdersShed", cluster="changing"}', value: 1}
          - {labels: '{alertname="LockstepOrdersShed", cluster="rarely-scraped"}', value: 1}
      - {expr: 'group by (alertname) (ALERTS{alertstate="firing", alertname="LockstepOrdersShed"})', eval_time: 90s, exp_samples: []}

  - name: one host of three restarts in two minutes, and later dies
    interval: 5s
    input_series:
      - *committed
      - *leader
      - *hot
      - *open
      - *supervisor
      - {series: 'lockstep_ready{cluster="demo", node="logger-1", role="logger", job="lockstep", instance="a:logger"}', values: '1x90'}
      - {series: 'up{job="lockstep", instance="a:logger"}', values: '1x90'}
      - {series: 'lockstep_ready{cluster="demo", node="logger-2", role="logger", job="lockstep", instance="b:logger"}', values: '1x90'}
      - {series: 'up{job="lockstep", instance="b:logger"}', values: '1x90'}
      - {series: 'lockstep_ready{cluster="demo", node="gateway-3", role="gateway", job="lockstep", instance="c:gateway"}', values: '1 stale _x23 1x2 stale'}
      - {series: 'up{job="lockstep", instance="c:gateway"}', values: '1 0x23 1x2 0x40'}
      - {series: 'lockstep_ready{cluster="demo", node="sequencer-3", role="sequencer", job="lockstep", instance="c:sequencer"}', values: '1 stale _x23 1x2 stale'}
      - {series: 'up{job="lockstep", instance="c:sequencer"}', values: '1 0x23 1x2 0x40'}
      - {series: 'lockstep_ready{cluster="demo", node="engine-3", role="engine", job="lockstep", instance="c:engine"}', values: '1 stale _x23 1x2 stale'}
      - {series: 'up{job="lockstep", instance="c:engine"}', values: '1 0x23 1x2 0x40'}
      - {series: 'lockstep_ready{cluster="demo", node="logger-3", role="logger", job="lockstep", instance="c:logger"}', values: '1 stale _x23 1x2 stale'}
      - {series: 'up{job="lockstep", instance="c:logger"}', values: '1 0x23 1x2 0x40'}
      - {series: 'lockstep_ready{cluster="demo", node="supervisor-3", role="supervisor", job="lockstep", instance="c:supervisor"}', values: '1 stale _x23 1x2 stale'}
      - {series: 'up{job="lockstep", instance="c:supervisor"}', values: '1 0x23 1x2 0x40'}
    promql_expr_test:
      - {expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing", severity="page"}[1h]))', eval_time: 4m30s, exp_samples: []}
      - expr: 'group by (alertname, cluster) (ALERTS{alertstate="firing", severity="page"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="LockstepRedundancyLost", cluster="demo"}', value: 1}

  - name: a dead warm engine and a dead publisher are tickets
    interval: 5s
    input_series:
      - *committed
      - *leader
      - *hot
      - *open
      - *supervisor
      - {series: 'lockstep_ready{cluster="demo", node="logger-1", role="logger", job="lockstep", instance="logger-1"}', values: '1x90'}
      - {series: 'lockstep_ready{cluster="demo", node="logger-2", role="logger", job="lockstep", instance="logger-2"}', values: '1x90'}
      - {series: 'lockstep_ready{cluster="demo", node="logger-3", role="logger", job="lockstep", instance="logger-3"}', values: '1x90'}
      - {series: 'lockstep_ready{cluster="demo", node="sequencer-1", role="sequencer", job="lockstep", instance="sequencer-1"}', values: '1x90'}
      - {series: 'lockstep_ready{cluster="demo", node="sequencer-2", role="sequencer", job="lockstep", instance="sequencer-2"}', values: '1x90'}
      - {series: 'lockstep_ready{cluster="demo", node="engine-1", role="engine", job="lockstep", instance="engine-1"}', values: '1x90'}
      - {series: 'lockstep_ready{cluster="demo", node="engine-2", role="engine", job="lockstep", instance="engine-2"}', values: '1x2 stale'}
      - {series: 'up{job="lockstep", instance="engine-2"}', values: '1x2 0x60'}
      - {series: 'lockstep_ready{cluster="demo", node="publisher-1", role="publisher", job="lockstep", instance="publisher-1"}', values: '1x2 stale'}
      - {series: 'up{job="lockstep", instance="publisher-1"}', values: '1x2 0x60'}
    promql_expr_test:
      - {expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[1h]))', eval_time: 25s, exp_samples: []}
      - expr: 'group by (alertname, severity) (last_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="LockstepNodeDown", severity="ticket"}', value: 1}
          - {labels: '{alertname="LockstepOneDeathFromSilence", severity="ticket"}', value: 1}

  - name: node 1 of each role is past a threshold, and node 2 is not
    interval: 1m
    input_series:
      - {series: 'lockstep_ready{cluster="demo", node="web-1", role="web"}', values: '0x7'}
      - {series: 'lockstep_ready{cluster="demo", node="web-2", role="web"}', values: '1x7'}
      - {series: 'lockstep_problems{cluster="demo", node="web-1", role="web"}', values: '1x7'}
      - {series: 'lockstep_problems{cluster="demo", node="web-2", role="web"}', values: '0x7'}
      - {series: 'lockstep_duty_cycle_age_seconds{cluster="demo", node="web-1", role="web"}', values: '1.1x7'}
      - {series: 'lockstep_duty_cycle_age_seconds{cluster="demo", node="web-2", role="web"}', values: '0.9x7'}
      - {series: 'process_open_fds{cluster="demo", node="web-1", role="web"}', values: '81x7'}
      - {series: 'process_open_fds{cluster="demo", node="web-2", role="web"}', values: '79x7'}
      - {series: 'process_max_fds{cluster="demo", node="web-1", role="web"}', values: '100x7'}
      - {series: 'process_max_fds{cluster="demo", node="web-2", role="web"}', values: '100x7'}
      - {series: 'lockstep_messages_missed_total{cluster="demo", node="web-1", role="web"}', values: '0+60000x7'}
      - {series: 'lockstep_messages_missed_total{cluster="demo", node="web-2", role="web"}', values: '0+5000x7'}
      - {series: 'lockstep_archive_failing{cluster="demo", node="web-1", role="web"}', values: '1x7'}
      - {series: 'lockstep_archive_failing{cluster="demo", node="web-2", role="web"}', values: '0x7'}
      - {series: 'lockstep_engine_stopped{cluster="demo", node="engine-1", role="engine"}', values: '1x7'}
      - {series: 'lockstep_engine_stopped{cluster="demo", node="engine-2", role="engine"}', values: '0x7'}
      - {series: 'lockstep_logger_votes{cluster="demo", node="logger-1", role="logger"}', values: '0x7'}
      - {series: 'lockstep_logger_votes{cluster="demo", node="logger-2", role="logger"}', values: '1x7'}
      - {series: 'lockstep_logger_damaged_files{cluster="demo", node="logger-1", role="logger"}', values: '1x7'}
      - {series: 'lockstep_logger_damaged_files{cluster="demo", node="logger-2", role="logger"}', values: '1x3 0x3'}
      - {series: 'lockstep_sequencer_committed_position{cluster="demo", node="sequencer-1", role="sequencer"}', values: '20000x7'}
      - {series: 'lockstep_logger_acknowledged_position{cluster="demo", node="logger-1", role="logger"}', values: '9999x7'}
      - {series: 'lockstep_logger_acknowledged_position{cluster="demo", node="logger-2", role="logger"}', values: '10001x7'}
      - {series: 'lockstep_logger_sync_seconds_bucket{cluster="demo", node="logger-1", role="logger", le="0.2"}', values: '0+98x7'}
      - {series: 'lockstep_logger_sync_seconds_bucket{cluster="demo", node="logger-2", role="logger", le="0.2"}', values: '0+100x7'}
      - {series: 'lockstep_logger_sync_seconds_bucket{cluster="demo", node="logger-1", role="logger", le="1"}', values: '0+100x7'}
      - {series: 'lockstep_logger_sync_seconds_bucket{cluster="demo", node="logger-2", role="logger", le="1"}', values: '0+100x7'}
      - {series: 'lockstep_logger_sync_seconds_bucket{cluster="demo", node="logger-1", role="logger", le="+Inf"}', values: '0+100x7'}
      - {series: 'lockstep_logger_sync_seconds_bucket{cluster="demo", node="logger-2", role="logger", le="+Inf"}', values: '0+100x7'}
      - {series: 'lockstep_clock_offset_seconds{cluster="demo", node="web-1", role="web"}', values: '-0.3x7'}
      - {series: 'lockstep_clock_offset_seconds{cluster="demo", node="web-2", role="web"}', values: '-0.2x7'}
      - {series: 'lockstep_clock_offset_seconds{cluster="demo", node="engine-1", role="engine"}', values: '0.3x7'}
      - {series: 'lockstep_clock_offset_seconds{cluster="demo", node="engine-2", role="engine"}', values: '0.2x7'}
      - {series: 'lockstep_clock_step_seconds{cluster="demo", node="logger-1", role="logger"}', values: '-60x7'}
      - {series: 'lockstep_clock_step_seconds{cluster="demo", node="logger-2", role="logger"}', values: '0x7'}
    promql_expr_test:
      - {expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing", alertname=~"Lockstep(Clock|Damage|Archive|LoggerDoes|DiskSlow|Datagrams).*"}[1h]))', eval_time: 4m, exp_samples: []}
      - expr: 'group by (alertname, node) (last_over_time(ALERTS{alertstate="firing", node!=""}[1h]))'
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="LockstepNodeNotReady", node="web-1"}', value: 1}
          - {labels: '{alertname="LockstepNodeHasProblem", node="web-1"}', value: 1}
          - {labels: '{alertname="LockstepThreadHangs", node="web-1"}', value: 1}
          - {labels: '{alertname="LockstepFilesRunOut", node="web-1"}', value: 1}
          - {labels: '{alertname="LockstepDatagramsLost", node="web-1"}', value: 1}
          - {labels: '{alertname="LockstepArchiveFails", node="web-1"}', value: 1}
          - {labels: '{alertname="LockstepClockOffset", node="web-1"}', value: 1}
          - {labels: '{alertname="LockstepEngineStopped", node="engine-1"}', value: 1}
          - {labels: '{alertname="LockstepClockOffset", node="engine-1"}', value: 1}
          - {labels: '{alertname="LockstepLoggerDoesNotVote", node="logger-1"}', value: 1}
          - {labels: '{alertname="LockstepDamageNotRepaired", node="logger-1"}', value: 1}
          - {labels: '{alertname="LockstepLoggerBehind", node="logger-1"}', value: 1}
          - {labels: '{alertname="LockstepDiskSlow", node="logger-1"}', value: 1}
          - {labels: '{alertname="LockstepClockOffset", node="logger-1"}', value: 1}

  - name: one cluster is past a threshold, and the others are not
    interval: 30s
    input_series:
      - {series: 'lockstep_supervisor_votes_missing{cluster="bad", node="supervisor-1", role="supervisor"}', values: '1x12'}
      - {series: 'lockstep_supervisor_votes_missing{cluster="good", node="supervisor-1", role="supervisor"}', values: '0x12'}
      - {series: 'lockstep_supervisor_dispute_open{cluster="bad", node="supervisor-1", role="supervisor"}', values: '1x12'}
      - {series: 'lockstep_supervisor_dispute_open{cluster="good", node="supervisor-1", role="supervisor"}', values: '0x12'}
      - {series: 'lockstep_takeovers_total{cluster="bad", node="engine-1", role="engine"}', values: '0+1x4 4x7'}
      - {series: 'lockstep_takeovers_total{cluster="good", node="engine-1", role="engine"}', values: '0+1x2 2x9'}
      - {series: 'lockstep_sequencer_log_ahead_seconds{cluster="bad", node="sequencer-1", role="sequencer"}', values: '6x12'}
      - {series: 'lockstep_sequencer_log_ahead_seconds{cluster="good", node="sequencer-1", role="sequencer"}', values: '4x12'}
      - {series: 'lockstep_sequencer_cluster_closed{cluster="bad", node="sequencer-1", role="sequencer"}', values: '1x12'}
      - {series: 'lockstep_sequencer_cluster_closed{cluster="good", node="sequencer-1", role="sequencer"}', values: '0x12'}
      - {series: 'lockstep_gateway_order_seconds_bucket{cluster="bad", node="gateway-1", role="gateway", until="told", le="0.01"}', values: '0+98x12'}
      - {series: 'lockstep_gateway_order_seconds_bucket{cluster="good", node="gateway-1", role="gateway", until="told", le="0.01"}', values: '0+100x12'}
      - {series: 'lockstep_gateway_order_seconds_bucket{cluster="bad", node="gateway-1", role="gateway", until="told", le="1"}', values: '0+100x12'}
      - {series: 'lockstep_gateway_order_seconds_bucket{cluster="good", node="gateway-1", role="gateway", until="told", le="1"}', values: '0+100x12'}
      - {series: 'lockstep_gateway_order_seconds_bucket{cluster="bad", node="gateway-1", role="gateway", until="told", le="+Inf"}', values: '0+100x12'}
      - {series: 'lockstep_gateway_order_seconds_bucket{cluster="good", node="gateway-1", role="gateway", until="told", le="+Inf"}', values: '0+100x12'}
      - {series: 'lockstep_engine_limit_used{cluster="bad", node="engine-1", role="engine", limit="sessions"}', values: '81x12'}
      - {series: 'lockstep_engine_limit_used{cluster="good", node="engine-1", role="engine", limit="sessions"}', values: '79x12'}
      - {series: 'lockstep_engine_limit{cluster="bad", node="engine-1", role="engine", limit="sessions"}', values: '100x12'}
      - {series: 'lockstep_engine_limit{cluster="good", node="engine-1", role="engine", limit="sessions"}', values: '100x12'}
      # Trades are kept up to their limit.
      - {series: 'lockstep_engine_limit_used{cluster="good", node="engine-1", role="engine", limit="trades"}', values: '100x12'}
      - {series: 'lockstep_engine_limit{cluster="good", node="engine-1", role="engine", limit="trades"}', values: '100x12'}
      - {series: 'lockstep_ready{cluster="bad", node="logger-1", role="logger"}', values: '1x12'}
      - {series: 'lockstep_ready{cluster="good", node="logger-1", role="logger"}', values: '1x12'}
      - {series: 'lockstep_clock_step_seconds{cluster="bad", node="logger-1", role="logger"}', values: '0x12'}
      - {series: 'lockstep_clock_step_seconds{cluster="good", node="logger-1", role="logger"}', values: '0x12'}
      - {series: 'lockstep_clock_offset_seconds{cluster="bad", node="logger-1", role="logger"}', values: '0 stale'}
      - {series: 'lockstep_clock_offset_seconds{cluster="good", node="logger-1", role="logger"}', values: '0 stale _x6 0x4'}
      # Loggers of an older release have no clock metrics.
      - {series: 'lockstep_ready{cluster="old", node="logger-1", role="logger"}', values: '1x12'}
      - {series: 'lockstep_ready{cluster="upgrading", node="logger-1", role="logger"}', values: '1x12'}
      - {series: 'lockstep_clock_step_seconds{cluster="upgrading", node="gateway-1", role="gateway"}', values: '0x12'}
    promql_expr_test:
      # These clusters have no active nodes, which the first tests cover.
      - expr: 'group by (alertname, cluster) (last_over_time(ALERTS{alertstate="firing", alertname!~"LockstepNo.*"}[1h]))'
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="LockstepVotesMissing", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepEnginesDiffer", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepFailsOver", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepLogTimeAhead", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepClusterClosed", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepOrdersSlow", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepLimitNearlyReached", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepClocksDisagree", cluster="bad"}', value: 1}

  - name: a debt is reported until it is paid
    interval: 1m
    input_series:
      - {series: 'lockstep_engine_unpaid_debts{cluster="demo", node="engine-1", role="engine"}', values: '0 1 1 0 0'}
    promql_expr_test:
      - expr: 'count(ALERTS{alertname="LockstepUnpaidDebts", alertstate="firing"})'
        eval_time: 2m
        exp_samples: [{labels: '{}', value: 1}]
      - expr: 'count(ALERTS{alertname="LockstepUnpaidDebts"})'
        eval_time: 4m
        exp_samples: []

  - name: disks and identifiers run out, with a ticket before the page
    interval: 1m
    input_series:
      - {series: 'lockstep_disk_free_bytes{cluster="demo", node="logger-1", role="logger"}', values: '2x6'}
      - {series: 'lockstep_disk_free_bytes{cluster="demo", node="logger-2", role="logger"}', values: '4x6'}
      - {series: 'lockstep_disk_free_bytes{cluster="demo", node="logger-3", role="logger"}', values: '16x6'}
      - {series: 'lockstep_disk_size_bytes{cluster="demo", node="logger-1", role="logger"}', values: '100x6'}
      - {series: 'lockstep_disk_size_bytes{cluster="demo", node="logger-2", role="logger"}', values: '100x6'}
      - {series: 'lockstep_disk_size_bytes{cluster="demo", node="logger-3", role="logger"}', values: '100x6'}
      - {series: 'lockstep_engine_client_order_ids{cluster="demo", node="engine-1", role="engine"}', values: '96x6'}
      - {series: 'lockstep_engine_client_order_ids{cluster="demo", node="engine-2", role="engine"}', values: '94x6'}
      - {series: 'lockstep_engine_client_order_ids{cluster="demo", node="engine-3", role="engine"}', values: '69x6'}
      - {series: 'lockstep_engine_client_order_ids_limit{cluster="demo", node="engine-1", role="engine"}', values: '100x6'}
      - {series: 'lockstep_engine_client_order_ids_limit{cluster="demo", node="engine-2", role="engine"}', values: '100x6'}
      - {series: 'lockstep_engine_client_order_ids_limit{cluster="demo", node="engine-3", role="engine"}', values: '100x6'}
      - {series: 'lockstep_engine_resting_orders{cluster="demo", node="engine-4", role="engine"}', values: '96x6'}
      - {series: 'lockstep_engine_resting_orders_limit{cluster="demo", node="engine-4", role="engine"}', values: '100x6'}
    promql_expr_test:
      - expr: 'group by (alertname, node) (last_over_time(ALERTS{alertstate="firing", node!=""}[1h]))'
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="LockstepDiskFull", node="logger-1"}', value: 1}
          - {labels: '{alertname="LockstepDiskFills", node="logger-1"}', value: 1}
          - {labels: '{alertname="LockstepDiskFills", node="logger-2"}', value: 1}
          - {labels: '{alertname="LockstepIdentifiersUsedUp", node="engine-1"}', value: 1}
          - {labels: '{alertname="LockstepIdentifiersUsedUp", node="engine-4"}', value: 1}
          - {labels: '{alertname="LockstepIdentifiersRunOut", node="engine-1"}', value: 1}
          - {labels: '{alertname="LockstepIdentifiersRunOut", node="engine-2"}', value: 1}
          - {labels: '{alertname="LockstepIdentifiersRunOut", node="engine-4"}', value: 1}

  - name: copies and certificates, of a cluster that is well and of two that are not
    interval: 15s
    input_series:
      - {series: 'lockstep_backup_interval_seconds{cluster="good", node="supervisor-1"}', values: '60x120'}
      - {series: 'lockstep_backup_completed_timestamp_seconds{cluster="good", node="supervisor-1"}', values: '0+15x120'}
      - {series: 'lockstep_backup_completed_timestamp_seconds{cluster="good", node="supervisor-2"}', values: '0x120'}
      - {series: 'lockstep_backup_damaged{cluster="good", node="supervisor-1"}', values: '0x120'}
      - {series: 'lockstep_backup_interval_seconds{cluster="bad", node="supervisor-1"}', values: '60x120'}
      - {series: 'lockstep_backup_completed_timestamp_seconds{cluster="bad", node="supervisor-1"}', values: '0+15x8 120x110'}
      - {series: 'lockstep_backup_damaged{cluster="bad", node="supervisor-1"}', values: '0x8 1x110'}
      - {series: 'lockstep_backup_vanished{cluster="good", node="supervisor-1"}', values: '0x120'}
      - {series: 'lockstep_backup_vanished{cluster="bad", node="supervisor-1"}', values: '0x8 1x110'}
      - {series: 'lockstep_backup_of_other_log{cluster="good", node="supervisor-1"}', values: '0x120'}
      - {series: 'lockstep_backup_of_other_log{cluster="bad", node="supervisor-1"}', values: '0x8 1x110'}
      - {series: 'lockstep_sequencer_committed_position{cluster="good", node="sequencer-1"}', values: '0+100x120'}
      - {series: 'lockstep_sequencer_committed_position{cluster="stuck", node="sequencer-1"}', values: '0+100x120'}
      - {series: 'lockstep_relay_connected{cluster="good", node="relay-1"}', values: '1x20 0 0 1x100'}
      - {series: 'lockstep_relay_held_position{cluster="good", node="relay-1"}', values: '0+100x120'}
      - {series: 'lockstep_relay_delay_microseconds{cluster="good", node="relay-1"}', values: '9000x120'}
      - {series: 'lockstep_relay_connected{cluster="bad", node="relay-1"}', values: '1x40 0x80'}
      - {series: 'lockstep_relay_delay_microseconds{cluster="bad", node="relay-1"}', values: '9000000x120'}
      - {series: 'lockstep_relay_connected{cluster="stuck", node="relay-1"}', values: '1x120'}
      - {series: 'lockstep_relay_held_position{cluster="stuck", node="relay-1"}', values: '7x120'}
      - {series: 'lockstep_certificate_expiry_timestamp_seconds{cluster="good", node="gateway-1"}', values: '2592000x120'}
      - {series: 'lockstep_certificate_expiry_timestamp_seconds{cluster="bad", node="gateway-1"}', values: '864000x120'}
      - {series: 'lockstep_logger_lost_history{cluster="good", node="logger-1"}', values: '0x120'}
      - {series: 'lockstep_logger_lost_history{cluster="bad", node="logger-1"}', values: '0x8 1x110'}
      - {series: 'lockstep_gateway_open{cluster="good", node="gateway-1"}', values: '1x120'}
      - {series: 'lockstep_ready{cluster="good", node="gateway-1", role="gateway"}', values: '0x120'}
      - {series: 'lockstep_ready{cluster="good", node="gateway-2", role="gateway"}', values: '1x120'}
      - {series: 'lockstep_gateway_open{cluster="bad", node="gateway-1"}', values: '1x120'}
      - {series: 'lockstep_ready{cluster="bad", node="gateway-1", role="gateway"}', values: '0x120'}
    promql_expr_test:
      - expr: 'group by (alertname, cluster) (last_over_time(ALERTS{alertstate="firing", alertname=~"Lockstep(Backup|Second|Cert|History|Clients).*"}[1h]))'
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="LockstepBackupOld", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepBackupDamaged", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepBackupVanished", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepBackupOfOtherLog", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepSecondSiteDown", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepSecondSiteLags", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepSecondSiteLags", cluster="stuck"}', value: 1}
          - {labels: '{alertname="LockstepCertificateExpires", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepHistoryLost", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepClientsUnserved", cluster="bad"}', value: 1}

  - name: reloads, operators, snapshots, timers and webhooks fail in one cluster of two
    interval: 1m
    input_series:
      - {series: 'lockstep_reload_failing{cluster="bad", node="gateway-1"}', values: '0 1x4'}
      - {series: 'lockstep_reload_failing{cluster="good", node="gateway-1"}', values: '0x5'}
      - {series: 'lockstep_operators_missing{cluster="bad", node="supervisor-1"}', values: '0 1x4'}
      - {series: 'lockstep_operators_missing{cluster="good", node="supervisor-1"}', values: '0x5'}
      - {series: 'lockstep_instructions_denied_total{cluster="bad", node="supervisor-1"}', values: '0 1x4'}
      - {series: 'lockstep_instructions_denied_total{cluster="good", node="supervisor-1"}', values: '3x5'}
      - {series: 'lockstep_engine_snapshot_failing{cluster="bad", node="engine-1"}', values: '0 1x4'}
      - {series: 'lockstep_engine_snapshot_failing{cluster="good", node="engine-1"}', values: '0x5'}
      - {series: 'lockstep_engine_lost_timers_total{cluster="bad", node="engine-1"}', values: '0 1x4'}
      - {series: 'lockstep_engine_lost_timers_total{cluster="good", node="engine-1"}', values: '3x5'}
      - {series: 'lockstep_webhook_backlog_age_seconds{cluster="bad", node="web-1", webhook="books"}', values: '250+60x5'}
      - {series: 'lockstep_webhook_backlog_age_seconds{cluster="good", node="web-1", webhook="books"}', values: '0 60 120 180 0'}
    promql_expr_test:
      - expr: 'group by (alertname, cluster) (ALERTS{alertstate="firing", cluster!=""})'
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="LockstepReloadFails", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepOperatorsMissing", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepAttemptsDenied", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepSnapshotFailing", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepTimersLost", cluster="bad"}', value: 1}
          - {labels: '{alertname="LockstepWebhookBacklog", cluster="bad"}', value: 1}
