# Apps for meshnode, from docker.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: frontend
    script: # the command of the container frontend (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 3000 }
    paths: [/]
  - name: backend
    script: # the command of the container backend (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 3001 } # 3000 is the port of frontend
    paths: [/api*]
  - name: grafana
    script: # the command that listens on port 3030, like server.js or npm start
    env: { PORT: 3030 }
    paths: [/grafana]
    redirects:
      /grafana: /grafana/
