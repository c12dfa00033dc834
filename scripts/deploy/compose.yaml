# Three nodes that form a cluster by themselves. docs/guides/docker.md explains how to create the two secrets.
name: vortex

x-node: &node
  image: ${VORTEX_IMAGE:-localhost/vortex:0.9.0}
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  stop_grace_period: 60s
  secrets: [cluster-secret, root-secret-key]
  environment:
    VORTEX_ROOT_ACCESS_KEY: ${VORTEX_ROOT_ACCESS_KEY:-vortexadmin}
    VORTEX_ROOT_SECRET_KEY_FILE: /run/secrets/root-secret-key
    VORTEX_BUCKETS: ${VORTEX_BUCKETS:-data}
    # For the command vortex in the container.
    VORTEX_CONNECT: 127.0.0.1:7400
    VORTEX_KEY: /data/root.key
  healthcheck:
    test: [CMD, vortex, --timeout, "5", stat, /]
    interval: 10s

services:
  vortex1:
    <<: *node
    command:
      - --machine=vortex1
      - --advertise=vortex1:7400
      - --peers=vortex1,vortex2,vortex3
      - --cluster-secret-file=/run/secrets/cluster-secret
    ports: ["127.0.0.1:9000:9000"]
    volumes: ["data1:/data"]
  vortex2:
    <<: *node
    command:
      - --machine=vortex2
      - --advertise=vortex2:7400
      - --peers=vortex1,vortex2,vortex3
      - --cluster-secret-file=/run/secrets/cluster-secret
    ports: ["127.0.0.1:9001:9000"]
    volumes: ["data2:/data"]
  vortex3:
    <<: *node
    command:
      - --machine=vortex3
      - --advertise=vortex3:7400
      - --peers=vortex1,vortex2,vortex3
      - --cluster-secret-file=/run/secrets/cluster-secret
    ports: ["127.0.0.1:9002:9000"]
    volumes: ["data3:/data"]

volumes:
  data1:
  data2:
  data3:

secrets:
  cluster-secret:
    file: secrets/cluster-secret
  root-secret-key:
    file: secrets/root-secret-key
