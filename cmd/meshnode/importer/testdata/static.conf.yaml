# Apps for meshnode, from static.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: docs
    root: "/srv/my docs"
    hosts: [docs.example.com]
    basic_auth: /etc/nginx/.htpasswd
