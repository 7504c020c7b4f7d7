project: shop
apps:
  - name: shop
    script: ./shop
    instances: 2
    drain_timeout: 5s # how long Ctrl-C waits for the WebSocket of an open page
    rollout: { order: start-first } # the default is stop-first for a program other than Node.js that names no port
    balance: { policy: round_robin } # by default s1 would serve so light a load alone, and losing s3 would prove nothing
    hosts: [127.0.0.1]
    tls: off
    root: public
    compress: true
