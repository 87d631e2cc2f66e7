# promtool test rules lockstep.forecast.test.yml
rule_files:
  - lockstep.rules.yml

# These cases take hours or days. The interval applies to a whole file.
evaluation_interval: 30m

tests:
  - name: one disk will be full within two weeks and another one lasts for months
    interval: 4m
    input_series:
      - {series: 'lockstep_disk_size_bytes{cluster="demo", node="logger-1", role="logger"}', values: '1000x150'}
      - {series: 'lockstep_disk_free_bytes{cluster="demo", node="logger-1", role="logger"}', values: '1000-1x150'}
      - {series: 'lockstep_disk_size_bytes{cluster="demo", node="logger-2", role="logger"}', values: '100000x150'}
      - {series: 'lockstep_disk_free_bytes{cluster="demo", node="logger-2", role="logger"}', values: '90000-1x150'}
    promql_expr_test:
      - expr: 'group by (alertname, node) (ALERTS{alertstate="firing", node!=""})'
        eval_time: 5h
        exp_samples: []
      - expr: 'group by (alertname, node) (ALERTS{alertstate="firing", node!=""})'
        eval_time: 8h
        exp_samples:
          - {labels: '{alertname="LockstepDiskFullSoon", node="logger-1"}', value: 1}

  - name: lost redundancy pages for days, until the logger is back or is no target any more
    interval: 30m
    input_series:
      # Of five loggers, one is down from the first hour on, and a second one from the third hour until the third day.
      - {series: 'lockstep_ready{cluster="five", node="logger-1", role="logger", job="lockstep", instance="five-1"}', values: '1x110'}
      - {series: 'lockstep_ready{cluster="five", node="logger-2", role="logger", job="lockstep", instance="five-2"}', values: '1x110'}
      - {series: 'lockstep_ready{cluster="five", node="logger-3", role="logger", job="lockstep", instance="five-3"}', values: '1x110'}
      - {series: 'lockstep_ready{cluster="five", node="logger-4", role="logger", job="lockstep", instance="five-4"}', values: '1 stale'}
      - {series: 'up{job="lockstep", instance="five-4"}', values: '1 0x110'}
      - {series: 'lockstep_ready{cluster="five", node="logger-5", role="logger", job="lockstep", instance="five-5"}', values: '1x3 stale _x95 1x10'}
      - {series: 'up{job="lockstep", instance="five-5"}', values: '1x3 0x95 1x10'}
      # Prometheus has never seen the third logger of this cluster.
      - {series: 'lockstep_ready{cluster="unseen", node="logger-1", role="logger", job="lockstep", instance="unseen-1"}', values: '1x110'}
      - {series: 'lockstep_ready{cluster="unseen", node="logger-2", role="logger", job="lockstep", instance="unseen-2"}', values: '1x110'}
      - {series: 'up{job="lockstep", instance="unseen-3"}', values: '0x99'}
      - {series: 'lockstep_ready{cluster="unseen", node="logger-3", role="logger", job="lockstep", instance="unseen-3"}', values: '_x100 1x10'}
      # This cluster is reduced to one logger, and the target of the other is removed after two hours.
      - {series: 'lockstep_ready{cluster="reduced", node="logger-1", role="logger", job="lockstep", instance="reduced-1"}', values: '1x110'}
      - {series: 'lockstep_ready{cluster="reduced", node="logger-2", role="logger", job="lockstep", instance="reduced-2"}', values: '1 stale'}
      - {series: 'up{job="lockstep", instance="reduced-2"}', values: '1 0x3'}
    promql_expr_test:
      - expr: 'group by (alertname, cluster) (ALERTS{alertstate="firing", alertname="LockstepRedundancyLost"})'
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="LockstepRedundancyLost", cluster="unseen"}', value: 1}
          - {labels: '{alertname="LockstepRedundancyLost", cluster="reduced"}', value: 1}
      - expr: 'group by (alertname, cluster) (ALERTS{alertstate="firing", alertname="LockstepRedundancyLost"})'
        eval_time: 48h
        exp_samples:
          - {labels: '{alertname="LockstepRedundancyLost", cluster="unseen"}', value: 1}
          - {labels: '{alertname="LockstepRedundancyLost", cluster="five"}', value: 1}
      - {expr: 'group by (alertname) (ALERTS{alertstate="firing", alertname="LockstepRedundancyLost"})', eval_time: 51h, exp_samples: []}

  - name: a repair is a ticket for a day, also if it precedes the first scrape
    interval: 30m
    input_series:
      - {series: 'lockstep_logger_repairs_total{cluster="demo", node="logger-1", role="logger"}', values: '0 1x55'}
      - {series: 'lockstep_logger_repairs_total{cluster="demo", node="logger-2", role="logger"}', values: '1x56'}
      - {series: 'lockstep_logger_repairs_total{cluster="demo", node="logger-3", role="logger"}', values: '0x56'}
      - {series: 'process_start_time_seconds{cluster="demo", node="logger-1", role="logger"}', values: '-100000x56'}
      - {series: 'process_start_time_seconds{cluster="demo", node="logger-2", role="logger"}', values: '0x56'}
      - {series: 'process_start_time_seconds{cluster="demo", node="logger-3", role="logger"}', values: '0x56'}
    promql_expr_test:
      - expr: 'group by (alertname, node) (ALERTS{alertstate="firing", node!=""})'
        eval_time: 23h
        exp_samples:
          - {labels: '{alertname="LockstepDamageRepaired", node="logger-1"}', value: 1}
          - {labels: '{alertname="LockstepDamageRepaired", node="logger-2"}', value: 1}
      - {expr: 'group by (alertname, node) (ALERTS{alertstate="firing", node!=""})', eval_time: 25h, exp_samples: []}

  - name: an upgrade is forgotten in one cluster, finished in another, and under way in a third
    interval: 5m
    input_series:
      - {series: 'lockstep_engine_upgrade_incomplete{cluster="forgotten", node="engine-1"}', values: '1x320'}
      - {series: 'lockstep_engine_upgrade_incomplete{cluster="forgotten", node="engine-2"}', values: '1x320'}
      - {series: 'lockstep_engine_upgrade_incomplete{cluster="finished", node="engine-1"}', values: '1x200 0x120'}
      - {series: 'lockstep_engine_upgrade_incomplete{cluster="new", node="engine-1"}', values: '0x200 1x120'}
    promql_expr_test:
      - expr: 'group by (alertname, cluster) (ALERTS{alertstate="firing", alertname="LockstepUpgradeIncomplete"})'
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="LockstepUpgradeIncomplete", cluster="forgotten"}', value: 1}
