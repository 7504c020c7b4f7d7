apps:
  - { name: migrate, script: migrate.js, autorestart: false }
  - { name: shop, script: server.js, hosts: [shop.example.com], tls: off, secret_env: [STRIPE_KEY], shared_paths: [uploads] }
  - { name: report, script: report.js, autorestart: false, cron: "0 3 * * *" }
