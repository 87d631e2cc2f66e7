# promtool test rules lockstep.forecast.test.yml
rule_files:
  - lockstep.rules.yml

# These cases take hours. The interval applies to a whole file.
evaluation_interval: 4m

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
