# Every key of an app file that the manual of the last release names.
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
  - name: rare
    script: app.js
    disable_source_map_support: true
    username: "65534"
    execute_command: true
    append_env_to_name: true
    pid_file: app.pid
    log_file: both.log
    log_date_format: YYYY-MM-DD HH:mm
  - { name: manager, script: app.js, manages_cluster: true, disable_logs: true, rollout: { wave: 25% } }
  - { name: job, script: app.js, total: 1, autorestart: false, cron: "@daily", timeout: 30m, overlap: replace }
  - name: site
    script: ./api-server
    listen: 8081
    proxy_protocol: true
    trusted_proxies: [10.0.0.0/8]
    hosts: [shop.test]
    paths: [/api]
    protocol: http
    tls: manual
    own_port: false
    callers: [blog]
    sticky: cookie
    max_body: 10M
    access_log: true
    rate_limit: 100/m
    compress: true
    cache: true
    maintenance_page: page.html
    response_timeout: 1m
    client_ca: clients.pem
    redirects: { /old: /new }
    headers: { X-Frame-Options: DENY }
    request_headers: { X-Site: shop }
    strip_path: true
    allow: [10.0.0.0/8]
    deny: [10.1.0.0/16]
    basic_auth: { ann: secret }
    error_pages: { "404": page.html }
    locations: { /api/upload: { max_body: 50M } }
    balance: { retry: false, confine: false, move_streams: true }
    assets: { /assets: public }
    keep_assets: 1h
  - { name: files, root: public, spa: true, hosts: [files.test] }
  - name: placed
    script: ./api-server
    port: 8082
    total: 2
    pinned: true
    on: { nodes: [h1, h2], zone: a, tag: disk=ssd }
    health: { type: grpc, service: shop }
    shared_paths: [uploads]
    build: npm run build
  - { name: database, connect: 5433, port: "127.0.0.1:5432", serves: postgres-primary, one_primary: true }
