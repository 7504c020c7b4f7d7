apps:
  - name: yml
    script: ./server.js
    instances: 1
    node_args: --max-old-space-size=200
    env:
      NODE_ENV: staging
      RATE: 0.5
      DEBUG: true
