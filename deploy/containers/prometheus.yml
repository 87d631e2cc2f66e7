# How Prometheus finds the nodes. Each is a target at the address of its field `metrics` in cluster.toml; the labels cluster, node and role
# come from the node itself.
global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files:
  - lockstep.rules.yml
  - payments.rules.yml

scrape_configs:
  - job_name: lockstep
    scrape_timeout: 2s
    static_configs:
      - targets:
          - host-1.lockstep:31311   # gateway-1
          - host-1.lockstep:31312   # sequencer-1
          - host-1.lockstep:31313   # engine-1
          - host-1.lockstep:31314   # logger-1
          - host-1.lockstep:31315   # supervisor-1
          - host-2.lockstep:31321   # gateway-2
          - host-2.lockstep:31322   # sequencer-2
          - host-2.lockstep:31323   # engine-2
          - host-2.lockstep:31324   # logger-2
          - host-2.lockstep:31325   # supervisor-2
          - host-3.lockstep:31331   # gateway-3
          - host-3.lockstep:31332   # sequencer-3
          - host-3.lockstep:31333   # engine-3
          - host-3.lockstep:31334   # logger-3
          - host-3.lockstep:31335   # supervisor-3

  # The address `metrics` of payments.toml, where the payment service runs.
  # - job_name: payments
  #   static_configs:
  #     - targets: ["10.0.0.61:8094"]

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["127.0.0.1:9093"]
