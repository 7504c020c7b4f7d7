# Apps for meshnode, from moved.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: shop
    script: # the command that listens on port 8000, like server.js or npm start
    env: { PORT: 8000 }
    hosts: [shop.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    request_headers: { X-Forwarded-Proto: https }
    redirects:
      /products/*: /p/*
      /impressum.html: /imprint
      /index.php: /
      /newsletter: { to: https://news.example.org/sign-up, code: 302 }
      /blog/*: https://blog.example.org/blog/*
      /cart/*: /basket
