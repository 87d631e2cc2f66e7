# Three hosts, Prometheus and Grafana on one machine: docs/guides/containers.md.
name: lockstep

x-host: &host
  image: lockstep:0.4.0
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # A logger syncs its log before it exits.
  stop_grace_period: 60s
  ulimits:
    nofile: 262144

# ./init writes these.
x-configuration: &configuration ./cluster.toml:/etc/lockstep/cluster.toml:ro
x-key: &key ./cluster.key:/etc/lockstep/cluster.key:ro
x-credentials: &credentials ./cluster.credentials:/etc/lockstep/cluster.credentials:ro

services:
  host-1:
    <<: *host
    environment:
      LOCKSTEP_NODE: host-1
    networks:
      default:
        aliases: [host-1.lockstep]
    ports: ["127.0.0.1:9878:9878"]
    volumes: [*configuration, *key, *credentials, "host-1:/var/lib/lockstep"]

  host-2:
    <<: *host
    environment:
      LOCKSTEP_NODE: host-2
    networks:
      default:
        aliases: [host-2.lockstep]
    ports: ["127.0.0.1:9879:9878"]
    volumes: [*configuration, *key, *credentials, "host-2:/var/lib/lockstep"]

  host-3:
    <<: *host
    environment:
      LOCKSTEP_NODE: host-3
    networks:
      default:
        aliases: [host-3.lockstep]
    ports: ["127.0.0.1:9880:9878"]
    volumes: [*configuration, *key, *credentials, "host-3:/var/lib/lockstep"]

  # Commands that need this directory, with the operator's key and the passwords.
  console:
    <<: *host
    profiles: [console]
    restart: "no"
    working_dir: /etc/lockstep
    volumes: [".:/etc/lockstep"]

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/lockstep.rules.yml:/etc/prometheus/lockstep.rules.yml:ro
      - ../prometheus/payments.rules.yml:/etc/prometheus/payments.rules.yml:ro
      - prometheus:/prometheus

  grafana:
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/lockstep.json
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana/datasource.yml:/etc/grafana/provisioning/datasources/lockstep.yml:ro
      - ./grafana/dashboards.yml:/etc/grafana/provisioning/dashboards/lockstep.yml:ro
      - ../grafana/lockstep.json:/etc/grafana/dashboards/lockstep.json:ro

volumes:
  host-1:
  host-2:
  host-3:
  prometheus:
