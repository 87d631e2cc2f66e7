# promtool test rules lockstep.rules.test.yml
rule_files:
  - lockstep.rules.yml

evaluation_interval: 5s

# Each test asks which alerts fire: before anything happens none does, and then exactly those that belong there.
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

  - name: a disk and the day's client order ids run out, a logger does not vote, and a node has a problem
    interval: 1m
    input_series:
      - {series: 'lockstep_disk_size_bytes{cluster="demo", node="logger-1", role="logger"}', values: '1000x60'}
      - {series: 'lockstep_disk_free_bytes{cluster="demo", node="logger-1", role="logger"}', values: '900x10 100x10 20x20'}
      - {series: 'lockstep_engine_client_order_ids{cluster="demo", node="engine-1", role="engine"}', values: '10x10 80x10 99x20'}
      - {series: 'lockstep_engine_client_order_ids_limit{cluster="demo", node="engine-1", role="engine"}', values: '100x60'}
      - {series: 'lockstep_engine_resting_orders{cluster="demo", node="engine-1", role="engine"}', values: '5x60'}
      - {series: 'lockstep_engine_resting_orders_limit{cluster="demo", node="engine-1", role="engine"}', values: '100x60'}
      - {series: 'lockstep_logger_votes{cluster="demo", node="logger-1", role="logger"}', values: '1x10 0x30'}
      - {series: 'lockstep_problems{cluster="demo", node="logger-1", role="logger"}', values: '0x10 1x30'}
    promql_expr_test:
      - expr: 'group by (alertname) (ALERTS{alertstate="firing", node!=""})'
        eval_time: 10m
        exp_samples: []
      - expr: 'group by (alertname) (ALERTS{alertstate="firing", node!=""})'
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="LockstepDiskFills"}', value: 1}
          - {labels: '{alertname="LockstepIdentifiersRunOut"}', value: 1}
          - {labels: '{alertname="LockstepLoggerDoesNotVote"}', value: 1}
          - {labels: '{alertname="LockstepNodeHasProblem"}', value: 1}
      - expr: 'group by (alertname) (ALERTS{alertstate="firing", severity="page", node!=""})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="LockstepDiskFull"}', value: 1}
          - {labels: '{alertname="LockstepIdentifiersUsedUp"}', value: 1}

  - name: a limit of the exchange is nearly reached, and trades are kept up to theirs
    interval: 1m
    input_series:
      - {series: 'lockstep_engine_limit_used{cluster="demo", node="engine-1", role="engine", limit="sessions"}', values: '70x10 85x10'}
      - {series: 'lockstep_engine_limit{cluster="demo", node="engine-1", role="engine", limit="sessions"}', values: '100x30'}
      - {series: 'lockstep_engine_limit_used{cluster="demo", node="engine-1", role="engine", limit="trades"}', values: '100x30'}
      - {series: 'lockstep_engine_limit{cluster="demo", node="engine-1", role="engine", limit="trades"}', values: '100x30'}
    promql_expr_test:
      - expr: 'group by (alertname, limit) (ALERTS{alertstate="firing", limit!=""})'
        eval_time: 10m
        exp_samples: []
      - expr: 'group by (alertname, limit) (ALERTS{alertstate="firing", limit!=""})'
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="LockstepLimitNearlyReached", limit="sessions"}', value: 1}
