/**
 * One request per line, in the order in which they run: the least role, the request as Axon Server documents it, and optionally a JSON
 * body. A role is granted in the context `orders`, or in `_admin` if it is a cluster role. `ANY` is a role that grants no operation there,
 * and `NONE` sends no token. Alternatives are separated by `|`, and each is tried. The expected status is 2xx, unless one follows `=>`.
 */
export const HTTP_CASES = `
NONE GET /actuator
NONE GET /actuator/health
NONE GET /actuator/health/raft
NONE GET /actuator/health/liveness
NONE GET /actuator/health/readiness
NONE GET /actuator/info
NONE GET /actuator/metrics
NONE GET /actuator/metrics/process.uptime
NONE GET /actuator/prometheus
ADMIN GET /actuator/loggers
ADMIN GET /actuator/loggers/ROOT
ADMIN POST /actuator/loggers/com.acme {"configuredLevel":"DEBUG"}
ADMIN GET /actuator/env
ADMIN GET /actuator/env/server.port
NONE GET /internal/api-docs
NONE GET /v3/api-docs
NONE GET /v3/api-docs/api
NONE GET /v3/api-docs/swagger-config
ANY GET /swagger-ui.html => 302
ANY GET /swagger-ui/index.html
NONE GET /swagger-ui/swagger-ui.css
ANY GET /
NONE GET /login
NONE POST /login => 302
NONE GET /logout => 302
ANY GET /v1/public
ANY GET /v1/public/me
ANY GET /v1/public/mycontexts
ANY GET /v1/public/license
ANY GET /v1/public/status?context=orders
ANY GET /v1/public/user
ANY GET /v1/public/version
ANY GET /v1/public/overview-list?for-context=orders
ANY GET /v1/public/command-metrics
ANY GET /v1/public/query-metrics
ANY GET /v1/public/context
ANY GET /v1/public/visiblecontexts?includeAdmin=false
ANY GET /v1/public/context-properties
ANY GET /v1/info/third-party
VIEW_CONFIGURATION|ADMIN GET /v1/plugins
ADMIN POST /v1/plugins => 405
ADMIN POST /v1/plugins/configuration {"name":"webhook","context":"orders","properties":{"webhook":{"url":"http://localhost:9"}}}
ADMIN GET /v1/plugins/configuration?name=webhook&version=1.0.0&targetContext=orders
ADMIN POST /v1/plugins/status?name=webhook&version=1.0.0&targetContext=orders&active=false
ADMIN DELETE /v1/plugins/context?name=webhook&version=1.0.0&targetContext=orders
ADMIN POST /v1/plugins/configuration {"name":"webhook","context":"orders","properties":{}}
ADMIN DELETE /v1/plugins?name=webhook&version=1.0.0
TRANSFORM_ADMIN POST /internal/encryption/shred?context=orders {"subjects":["customer-7"]}
TRANSFORM|TRANSFORM_ADMIN|VIEW_CONFIGURATION|ADMIN GET /internal/erasures?context=orders
ADMIN GET /internal/encryption/rotation?context=orders
ADMIN POST /internal/encryption/rotation?context=orders => 400
ANY GET /v1/roles/user
ANY GET /v1/roles/application
ANY GET /v1/replicationgroups/roles
ANY GET /v1/cluster/one
ANY GET /v1/components/shop/instances?context=orders
ANY GET /v1/components/clients
ANY GET /v1/components/clientIds
ANY GET /v1/components/shop/commands?context=orders
ANY GET /v1/components/shop/queries?context=null
ANY GET /v1/components/shop/subscription-query-metric?context=orders
ANY GET /v1/components/shop/subscription-query-metric/query/find?context=orders
CONTEXT_ADMIN|USE_CONTEXT PATCH /v1/instructions?client=one
CONTEXT_ADMIN|USE_CONTEXT|ADMIN GET /v1/components/shop/processors?context=orders
CONTEXT_ADMIN|USE_CONTEXT|ADMIN GET /v1/components/shop/processors?context=null
CONTEXT_ADMIN|USE_CONTEXT DELETE /internal/absent-processors/view?context=orders => 404
CONTEXT_ADMIN|USE_CONTEXT PATCH /v1/components/shop/processors/view/pause?PROCESSOR
CONTEXT_ADMIN|USE_CONTEXT PATCH /v1/components/shop/processors/view/start?PROCESSOR
CONTEXT_ADMIN|USE_CONTEXT PATCH /v1/components/shop/processors/view/segments/split?PROCESSOR
CONTEXT_ADMIN|USE_CONTEXT PATCH /v1/components/shop/processors/view/segments/merge?PROCESSOR
CONTEXT_ADMIN|USE_CONTEXT PATCH /v1/components/shop/processors/view/segments/0/move?PROCESSOR&target=one
CONTEXT_ADMIN|USE_CONTEXT GET /v1/processors/view/clients?PROCESSOR
CONTEXT_ADMIN|USE_CONTEXT GET /internal/processors/view/wait?context=orders&position=99&timeoutMs=1 => 504
CONTEXT_ADMIN|USE_CONTEXT|ADMIN GET /v1/processors/loadbalance/strategies
CONTEXT_ADMIN|USE_CONTEXT PATCH /v1/processors/view/loadbalance?PROCESSOR&strategy=threadNumber
CONTEXT_ADMIN|USE_CONTEXT PUT /v1/processors/view/autoloadbalance?PROCESSOR&strategy=default
CONTEXT_ADMIN|USE_CONTEXT|ADMIN GET /v1/components/shop/processors/loadbalance/strategies
CONTEXT_ADMIN|USE_CONTEXT PATCH /v1/components/shop/processors/view/loadbalance?PROCESSOR&strategy=threadNumber
CONTEXT_ADMIN|USE_CONTEXT PUT /v1/components/shop/processors/view/loadbalance?PROCESSOR&strategy=disabled
CONTEXT_ADMIN|USE_CONTEXT|ADMIN GET /v1/components/shop/processors/view/loadbalance?PROCESSOR
ADMIN GET /v1/commands
DISPATCH_COMMANDS|WRITE POST /v1/commands/run {"name":"place","routingKey":"a"}
MONITOR|USE_CONTEXT GET /v1/commands/queues
MONITOR|USE_CONTEXT GET /v1/commands/count
USE_CONTEXT|ADMIN GET /v1/queries
DISPATCH_QUERY|READ POST /v1/queries/run {"query":"find","payload":{},"responseType":{}}
PUBLISH_EVENTS|WRITE POST /v1/events {"messages":[{"payload":{"type":"T","data":"x"}}]}
PUBLISH_EVENTS POST /v1/events {"messages":[{"aggregateIdentifier":"h","aggregateType":"A","payload":{}}]}
PUBLISH_EVENTS|WRITE POST /v1/snapshots {"aggregateIdentifier":"h","aggregateType":"A","payload":{}}
PUBLISH_EVENTS POST /v1/snapshot {"aggregateIdentifier":"h","aggregateType":"A","payload":{}}
READ_EVENTS|READ GET /v1/events?aggregateId=h
READ_EVENTS|READ GET /v1/events?trackingToken=0&maxEvents=1
READ_EVENTS|READ GET /internal/scheduled-events?context=orders
READ_EVENTS|READ GET /v1/snapshots?aggregateId=h
READ_EVENTS|READ GET /v1/search?query=&clientToken=page&context=orders
CONTEXT_ADMIN|USE_CONTEXT GET /v1/local/events
CONTEXT_ADMIN|USE_CONTEXT GET /v1/local/snapshots
CONTEXT_ADMIN|USE_CONTEXT|ADMIN GET /v1/backup/filenames?context=orders&type=EVENT
CONTEXT_ADMIN|USE_CONTEXT|ADMIN GET /v1/backup/eventstore?targetContext=orders&type=EVENT
CONTEXT_ADMIN|USE_CONTEXT|ADMIN GET /v1/backup/log/filenames?context=default
USE_CONTEXT GET /v1/backup/filenames?context=default&type=EVENT => 403
USE_CONTEXT GET /v1/backup/eventstore?targetContext=default&context=orders => 403
ADMIN POST /v1/backup/createControlDbBackup
ADMIN POST /createControlDbBackup
VIEW_CONFIGURATION GET /v1/cluster
VIEW_CONFIGURATION GET /v1/public/users
VIEW_CONFIGURATION GET /v1/public/applications
VIEW_CONFIGURATION GET /v1/public/replicationgroups
ADMIN POST /v1/users {"userName":"ann","password":null,"roles":["READ@orders"]}
ADMIN DELETE /v1/users/ann
ADMIN POST /v1/applications {"name":"tool","roles":[{"context":"*","roles":["READ"]}]}
ADMIN GET /v1/applications/tool
ADMIN PATCH /v1/applications/tool
ADMIN DELETE /v1/applications/tool
ADMIN POST /v1/context/init?context=default => 202
ADMIN POST /v1/cluster/upload-license
ADMIN GET /v1/cluster/download-template
ADMIN DELETE /v1/devmode/purge-events
ADMIN POST /v1/context {"context":"new","dcbContext":true,"replicationGroup":"new","roles":[{"node":"axonserver","role":"PRIMARY"}]} => 202
ADMIN PATCH /v1/context/new {"team":"sales"} => 200
ADMIN POST /v1/replicationgroups {"name":"spare","roles":[{"node":"one","role":"PRIMARY"}]}
ADMIN POST /internal/context/new/switch-over {"to":"missing"} => 404
ADMIN GET /internal/restore
ADMIN POST /internal/restore/confirmation
ADMIN GET /internal/raft/groups
ADMIN GET /internal/raft/contexts
ADMIN|MONITOR GET /internal/raft/status
ADMIN GET /internal/raft/members/default
ADMIN GET /internal/raft/applications
`

/** Requests that run once a second node, `two`, has joined. */
export const CLUSTER_HTTP_CASES = `
ADMIN POST /v1/context {"context":"other","replicationGroup":"other","roles":[{"node":"axonserver","role":"PRIMARY"}]} => 404
ADMIN POST /v1/replicationgroups/spare/two?role=MESSAGING_ONLY => 202
ADMIN DELETE /v1/replicationgroups/spare/two => 202
ADMIN DELETE /v1/replicationgroups/spare => 202
ADMIN POST /v1/context/new/two?role=PRIMARY => 202
ADMIN GET /internal/context/new/stepdown
ADMIN DELETE /v1/context/new/two => 202
ADMIN DELETE /v1/context/new => 202
ADMIN GET /internal/cluster/two/check
ADMIN PUT /internal/cluster/two/role {"role":"PRIMARY","futureOnly":true} => 202
`

/** Routes that Axon Server does not have, or that belong to its `/v2` API. Their own tests check their roles. */
export const OWN_ROUTES =
  /^\w+ \/(v2|dashboard|internal\/(dashboard|backups|scrub|repair|recoveries|quarantine|persistent-streams)|v1\/(backups|public\/health-report))\b|^(OPTIONS \/|POST \/logout|GET \/internal\/processors)$|\/(dcb|transfer-leadership)$/
