# Three hosts, Prometheus and Grafana on one machine: docs/guides/containers.md.
name: lockstep

x-host: &host
  image: lockstep:0.7.0
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # A logger syncs its log before it exits.
  stop_grace_period: 60s
  # `backup` and `balance` pass snapshots through here.
  tmpfs: ["/tmp:mode=1777"]
  # With your group, the hosts can read ./config, and the files that you later put there.
  group_add: ["${LOCKSTEP_GID:?run ./init first}"]

# Mount the directory, not its files: a container would keep the old version of a mounted file that an editor replaces.
x-config: &config
  type: bind
  source: ./config
  target: /etc/lockstep
  read_only: true
  bind: {create_host_path: false}

services:
  host-1:
    <<: *host
    environment:
      LOCKSTEP_NODE: host-1
    networks:
      default:
        aliases: [host-1.lockstep]
    ports: ["127.0.0.1:9878:9878"]
    volumes: [*config, "host-1:/var/lib/lockstep"]

  host-2:
    <<: *host
    environment:
      LOCKSTEP_NODE: host-2
    networks:
      default:
        aliases: [host-2.lockstep]
    ports: ["127.0.0.1:9879:9878"]
    volumes: [*config, "host-2:/var/lib/lockstep"]

  host-3:
    <<: *host
    environment:
      LOCKSTEP_NODE: host-3
    networks:
      default:
        aliases: [host-3.lockstep]
    ports: ["127.0.0.1:9880:9878"]
    volumes: [*config, "host-3:/var/lib/lockstep"]

  # Commands that need this directory, with the operator's key and the passwords.
  console:
    <<: *host
    profiles: [console]
    restart: "no"
    user: "${LOCKSTEP_UID:?run ./init first}:${LOCKSTEP_GID:?run ./init first}"
    environment:
      LOCKSTEP_CONFIG: /work/config/cluster.toml
    working_dir: /work
    volumes: [".:/work"]

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - type: bind
        source: ./prometheus.yml
        target: /etc/prometheus/prometheus.yml
        read_only: true
        bind: {create_host_path: false}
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
