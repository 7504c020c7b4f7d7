# Every key of an app file of the first release that has a meaning, in the form that PM2's users know.
apps:
  - name: every
    script: app.js
    args: [one, "two words"]
    interpreter: node
    node_args: --max-old-space-size=200
    source_map_support: true
    cwd: .
    namespace: batch
    user: "65534"
    group: "65534"
    instance_var: NUMBER
    increment_var: COUNTED
    env: { COUNTED: 5, TEXT: a }
    env_production: { TEXT: b }
    secret_env: { PASSWORD: sesame }
    filter_env: [SECRET_]
    instances: 3
    exec_mode: cluster
    autostart: true
    wait_ready: true
    listen_timeout: 4000
    autorestart: true
    watch: [lib, config]
    ignore_watch: [logs, "*.log"]
    watch_delay: 2000
    max_memory_restart: 300M
    min_uptime: 5s
    max_restarts: 7
    restart_delay: 100
    exp_backoff_restart_delay: 200
    stop_exit_codes: [0, 42]
    cron_restart: "0 4 * * *"
    kill_timeout: 3000
    shutdown_with_message: true
    treekill: false
    out_file: out.log
    error_file: error.log
    time: true
    log_type: json
    merge_logs: true
  - name: own
    script: ./api-server
    mode: port
    port: 8080
    instances: 2
    stop_signal: SIGQUIT
    drain_timeout: 5s
    rollout: { order: stop-first, watch: 3s }
    health: { path: /healthz, interval: 2s, timeout: 1s, fall: 4, rise: 3, hang: 20s }
    balance: { policy: least_connections, concurrency: 4, max_connections: 50, soft_limit: 5, queue: 10, queue_timeout: 2s, slow_start: 30s, draws: 3, margin: 0.5, zone_margin: 2 }
    limits: { memory: 1G, cpu: 2, tasks: 100, open_files: 4096, connections: 1000, connections_per_client: 20 }
    log_rotate: { size: 10M, keep: 3, cap: 100M }
    send_proxy: v2
