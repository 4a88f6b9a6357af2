# Three nodes that form a cluster automatically. Applications on this machine connect to localhost:8124,localhost:8125,localhost:8126.
name: myelin

x-node: &node
  build: .
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits: { nofile: 65536 }
  restart: unless-stopped
  stop_grace_period: 60s

x-settings: &settings
  AXONIQ_AXONSERVER_AUTOCLUSTER_FIRST: node-1
  AXONIQ_AXONSERVER_AUTOCLUSTER_CONTEXTS: _admin,default
  # If node-1 ever starts with an empty volume, it checks with these peers before it bootstraps a new cluster.
  MYELIN_AUTOCLUSTER_PEERS: node-1,node-2,node-3
  # The host name advertised to clients. Remove it if your applications run in the same container network.
  AXONIQ_AXONSERVER_HOSTNAME: localhost

services:
  node-1:
    <<: *node
    hostname: node-1
    environment:
      <<: *settings
      AXONIQ_AXONSERVER_NAME: node-1
      AXONIQ_AXONSERVER_INTERNAL_HOSTNAME: node-1
      AXONIQ_AXONSERVER_PORT: 8124
      SERVER_PORT: 8024
    ports: ["127.0.0.1:8024:8024", "127.0.0.1:8124:8124"]
    volumes: ["node-1:/axonserver/data"]
  node-2:
    <<: *node
    hostname: node-2
    environment:
      <<: *settings
      AXONIQ_AXONSERVER_NAME: node-2
      AXONIQ_AXONSERVER_INTERNAL_HOSTNAME: node-2
      AXONIQ_AXONSERVER_PORT: 8125
      SERVER_PORT: 8025
    ports: ["127.0.0.1:8025:8025", "127.0.0.1:8125:8125"]
    volumes: ["node-2:/axonserver/data"]
  node-3:
    <<: *node
    hostname: node-3
    environment:
      <<: *settings
      AXONIQ_AXONSERVER_NAME: node-3
      AXONIQ_AXONSERVER_INTERNAL_HOSTNAME: node-3
      AXONIQ_AXONSERVER_PORT: 8126
      SERVER_PORT: 8026
    ports: ["127.0.0.1:8026:8026", "127.0.0.1:8126:8126"]
    volumes: ["node-3:/axonserver/data"]

volumes:
  node-1:
  node-2:
  node-3:
