apps:
  - { name: shop, script: shop.js, instances: 1, hosts: [shop.test], tls: off, secret_env: [TOKEN], shared_paths: [uploads] }
