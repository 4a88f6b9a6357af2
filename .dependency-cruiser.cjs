// The arrows of the house: plugins -> cluster -> access, eventstore, messaging, consensus -> peers -> storage, wire
// -> kernel; the consensus core imports nothing. A breach fails the build.
const area = name => `^src/${name}/`
const mayNot = (from, to, comment) => ({
  name: `${from}-not-${to.join('-')}`,
  comment,
  severity: 'error',
  from: { path: area(from) },
  to: { path: to.map(area) }
})
const upper = ['cluster', 'cli', 'access']
const middle = ['eventstore', 'messaging', 'consensus']
// The folders of src/cluster, lowest first. The files beside them assemble these, and are above all of them.
const clusterLayers = [
  'metadata',
  'rpc',
  'routing',
  'replicas',
  'tiering',
  'repair',
  'membership',
  'recovery',
  'health'
]
module.exports = {
  forbidden: [
    {
      // A step of the state machine may name the type of the state that it works on; loading order knows no types.
      name: 'no-cycles',
      severity: 'error',
      from: {},
      to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } }
    },
    {
      name: 'api-imports-no-other-area',
      comment: 'the dashboard page compiles the shared schemas without the types of Node',
      severity: 'error',
      from: { path: area('api') },
      to: { pathNot: [area('api'), 'node_modules/@sinclair/typebox/'] }
    },
    mayNot('kernel', [...upper, ...middle, 'peers', 'storage', 'wire'], 'the kernel stands alone'),
    mayNot('wire', [...upper, ...middle, 'peers', 'storage'], 'the wire knows only the kernel'),
    mayNot('storage', [...upper, ...middle, 'peers', 'wire'], 'storage knows only the kernel'),
    mayNot('peers', [...upper, ...middle], 'the link between nodes does not know what is said over it'),
    mayNot('eventstore', [...upper, 'messaging'], 'the event store knows neither routing nor the cluster'),
    {
      name: 'eventstore-only-types-of-consensus',
      comment:
        'the event store implements the port StateMachine, and reaches the log only through its own port Sequencer',
      severity: 'error',
      from: { path: area('eventstore') },
      to: { path: area('consensus'), dependencyTypesNot: ['type-only'] }
    },
    {
      name: 'eventstore-core-not-features',
      comment:
        'the core receives the list of features from assemble.ts, and imports none of them, not even a type',
      severity: 'error',
      from: { path: '^src/eventstore/core/' },
      to: { path: '^src/eventstore/', pathNot: '^src/eventstore/core/' }
    },
    {
      name: 'eventstore-features-not-each-other',
      comment: 'a feature declares what it needs from another in an interface, and assemble.ts wires the two',
      severity: 'error',
      from: { path: '^src/eventstore/features/([^/]+)/' },
      to: { path: '^src/eventstore/', pathNot: '^src/eventstore/(core|features/$1)/' }
    },
    {
      name: 'eventstore-features-not-the-whole',
      comment: 'a feature picks what it needs from StateCore and StoreCore, and takes no whole context',
      severity: 'error',
      from: { path: '^src/eventstore/features/' },
      to: {
        path: '^src/eventstore/core/(context-state|context-store|running-context|event-store|feature-set)\\.ts$'
      }
    },
    {
      name: 'eventstore-without-cycles',
      comment: 'of two files of the event store, at most one imports the other, even as a type',
      severity: 'error',
      from: { path: '^(src|plugins)/eventstore/' },
      to: { circular: true }
    },
    mayNot('messaging', [...upper, 'eventstore', 'consensus', 'storage'], 'routing keeps nothing'),
    mayNot('consensus', [...upper, 'eventstore', 'messaging'], 'consensus moves bytes'),
    mayNot(
      'access',
      ['cluster', 'cli', ...middle, 'peers', 'storage'],
      'who may do what is decided without disks and sockets'
    ),
    mayNot(
      'search',
      [...upper, ...middle, 'peers', 'storage'],
      'the query language is given events, and reads none'
    ),
    mayNot('cluster', ['cli'], 'the cluster does not know its command line'),
    {
      name: 'src-not-plugins',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/main\\.ts$' },
      to: { path: '^plugins/' }
    },
    {
      name: 'plugins-not-each-other',
      comment: 'plugins meet through services and extension points, so that each can be replaced or left out',
      severity: 'error',
      from: { path: '^plugins/([^/]+)/' },
      to: { path: '^plugins/', pathNot: '^plugins/$1/' }
    },
    {
      name: 'core-imports-nothing',
      severity: 'error',
      from: { path: '^src/consensus/core/' },
      to: { pathNot: '^src/consensus/core/' }
    },
    {
      name: 'driver-components-declare-their-needs',
      comment:
        'a driver component declares what it needs, and depends on neither the whole group nor all shared resources',
      severity: 'error',
      from: {
        path: '^src/consensus/driver/',
        pathNot: '/driver/(consensus|group/group|group/components)\\.ts$'
      },
      to: { path: '^src/consensus/driver/(consensus|shared|group/group|group/components)\\.ts$' }
    },
    {
      name: 'driver-without-cycles',
      comment: 'driver components must not depend on each other in a cycle, even through types',
      severity: 'error',
      from: { path: '^src/consensus/driver/' },
      to: { circular: true }
    },
    ...clusterLayers.map((layer, i) => ({
      name: `cluster-${layer}-imports-only-lower-layers`,
      comment: 'the folders of the cluster have no cycles, even through types',
      severity: 'error',
      from: { path: `^src/cluster/${layer}/` },
      to: { path: '^src/cluster/', pathNot: `^src/cluster/(${clusterLayers.slice(0, i + 1).join('|')})/` }
    })),
    {
      name: 'fastify-in-one-file',
      comment: 'routes are defined with defineRoute, and only the HTTP server mounts them',
      severity: 'error',
      from: { pathNot: '^plugins/rest/http-server\\.ts$' },
      to: { path: 'node_modules/fastify/' }
    },
    {
      name: 'libraries-at-the-edge',
      severity: 'error',
      from: { path: '^src/' },
      to: {
        path: 'node_modules/(@grpc/grpc-js|rocksdb|classic-level|@harperfast/rocksdb-js|fastify|node-forge|prom-client)/'
      }
    },
    {
      name: 'areas-through-their-index',
      severity: 'error',
      // The page compiles state.ts without the types of Node, which an index would need.
      from: { path: '^(src|plugins)/([^/]+)/', pathNot: '^plugins/dashboard/state\\.ts$' },
      to: {
        path: '^src/([^/]+)/.+',
        pathNot: [
          '^src/$2/',
          '^src/[^/]+/(index|testing)\\.ts$',
          '^src/wire/generated/',
          '^src/wire/(grpc|http2)/index\\.ts$'
        ]
      }
    }
  ],
  options: {
    tsPreCompilationDeps: true,
    doNotFollow: { path: 'node_modules' },
    tsConfig: { fileName: 'tsconfig.json' }
  }
}
