// Allowed dependencies between layers: plugins -> activation -> cluster -> access, eventstore, messaging, consensus -> peers -> storage, wire
// -> kernel. The consensus core imports nothing. A violation fails the build.
const area = name => `^src/${name}/`
const forbid = (from, to, comment) => ({
  name: `${from}-no-import-of-${to.join('-')}`,
  comment,
  severity: 'error',
  from: { path: area(from) },
  to: { path: to.map(area) }
})
const upper = ['erasures', 'activation', 'local-client', 'cluster', 'cli', 'access']
const middle = ['eventstore', 'messaging', 'consensus']
// The layers of src/cluster, lowest first. The top-level files of src/cluster assemble them and may import any of them.
const clusterLayers = [
  'metadata',
  'rpc',
  'routing',
  'replicas',
  'tiering',
  'repair',
  'membership',
  'recovery',
  'switch-over',
  'health'
]
// Each layer of a directory may import only the layers before it. The directory's top-level files may import any of them.
const layered = (directory, layers) =>
  layers.map((layer, i) => ({
    name: `${directory.replaceAll('/', '-')}-${layer}-imports-only-lower-layers`,
    comment: 'directories must not import each other in circles, even through types',
    severity: 'error',
    from: { path: area(`${directory}/${layer}`) },
    to: { path: area(directory), pathNot: area(`${directory}/(${layers.slice(0, i + 1).join('|')})`) }
  }))
// The commands connect to a server as applications do.
const CLI_GRPC = '^src/cli/commands/admin/grpc-connection\\.ts$'
// `myelin erase` takes conditions in the search language, and so needs that add-on.
const ERASE_SELECTION = '^plugins/add-ons/erase/selection\\.ts$'
module.exports = {
  forbidden: [
    {
      name: 'no-cycles',
      comment:
        'type imports count too: move the shared type down, or declare the narrow interface that you need',
      severity: 'error',
      from: { pathNot: '^src/consensus/core/' },
      to: { circular: true }
    },
    {
      name: 'no-runtime-cycles-in-consensus-core',
      comment: 'a step of the Raft state machine may refer to the type of the state that it operates on',
      severity: 'error',
      from: { path: '^src/consensus/core/' },
      to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } }
    },
    {
      name: 'api-imports-no-other-area',
      comment: 'the dashboard page compiles the shared schemas without Node.js type definitions',
      severity: 'error',
      from: { path: area('api') },
      to: { pathNot: [area('api'), 'node_modules/@sinclair/typebox/'] }
    },
    {
      name: 'client-imports-nothing-of-the-server',
      comment: 'applications load the client without the server',
      severity: 'error',
      from: { path: area('client') },
      to: {
        // Of OpenTelemetry, only types: the test of the package lists what it imports.
        pathNot: [
          area('client'),
          '^src/wire/generated/',
          '^src/wire/http2/frames\\.ts$',
          '@bufbuild/protobuf/',
          'node_modules/(@grpc/grpc-js|@opentelemetry/api)/'
        ],
        dependencyTypesNot: ['core']
      }
    },
    {
      name: 'client-core-is-independent-of-grpc',
      comment: 'the server imports src/client/index.ts, and supplies a Channel of its own',
      severity: 'error',
      from: { path: '^(src|plugins)/', pathNot: ['^src/client/(grpc/|entry\\.ts$)', CLI_GRPC] },
      to: { path: '^src/client/(grpc/|entry\\.ts$)' }
    },
    forbid(
      'kernel',
      [...upper, ...middle, 'peers', 'storage', 'wire'],
      'the kernel depends on no other area'
    ),
    forbid('wire', [...upper, ...middle, 'peers', 'storage'], 'the wire layer depends only on the kernel'),
    forbid('storage', [...upper, ...middle, 'peers', 'wire'], 'storage depends only on the kernel'),
    forbid(
      'peers',
      [...upper, ...middle],
      'the peer transport is independent of the messages that it carries'
    ),
    forbid(
      'eventstore',
      [...upper, 'messaging'],
      'the event store is independent of message routing and the cluster'
    ),
    {
      name: 'eventstore-imports-only-consensus-types',
      comment:
        'the event store implements StateMachine, and accesses the Raft log only through its own Sequencer interface',
      severity: 'error',
      from: { path: area('eventstore') },
      to: { path: area('consensus'), dependencyTypesNot: ['type-only'] }
    },
    {
      name: 'eventstore-core-is-the-lowest-layer',
      comment: 'the core imports neither a feature nor src/eventstore/replica, not even a type',
      severity: 'error',
      from: { path: '^src/eventstore/core/' },
      to: { path: '^src/eventstore/', pathNot: '^src/eventstore/core/' }
    },
    {
      name: 'eventstore-replica-imports-no-features',
      comment: 'a replica receives the list of features from assemble.ts, and treats them all alike',
      severity: 'error',
      from: { path: '^src/eventstore/replica/' },
      to: { path: '^src/eventstore/', pathNot: '^src/eventstore/(core|replica)/' }
    },
    {
      name: 'eventstore-features-are-independent',
      comment: 'a feature declares what it needs from another in an interface, and assemble.ts wires the two',
      severity: 'error',
      from: { path: '^src/eventstore/features/([^/]+)/' },
      to: { path: '^src/eventstore/', pathNot: '^src/eventstore/(core|features/$1)/' }
    },
    {
      name: 'eventstore-features-use-narrow-interfaces',
      comment:
        'a feature uses the core through StateServices and ApiServices, rather than depending on the whole context',
      severity: 'error',
      from: { path: '^src/eventstore/features/' },
      to: {
        path: '^src/eventstore/core/(context-state|context-store|feature-set)\\.ts$'
      }
    },
    ...layered('eventstore/core', ['pacing', 'state', 'append', 'tags', 'index', 'read']),
    ...layered('eventstore/features/dcb', ['index']),
    ...layered('eventstore/replica', [
      'backup',
      'directory',
      'point-in-time',
      'detached',
      'transfer',
      'recovery',
      'integrity',
      'removal'
    ]),
    forbid('messaging', [...upper, 'eventstore', 'consensus', 'storage'], 'message routing persists nothing'),
    forbid(
      'consensus',
      [...upper, 'eventstore', 'messaging'],
      'consensus treats log entries as opaque bytes'
    ),
    forbid(
      'access',
      ['erasures', 'activation', 'cluster', 'cli', ...middle, 'peers', 'storage'],
      'authorization decisions involve no disk or network I/O'
    ),
    {
      name: 'search-language-does-no-io',
      comment: 'the query language evaluates the events it is given and never reads the store',
      severity: 'error',
      from: { path: '^plugins/add-ons/search/language/' },
      to: {
        path: '^(src|plugins)/',
        pathNot: '^(src/(kernel|wire)|plugins/add-ons/search/language)/',
        dependencyTypesNot: ['type-only']
      }
    },
    forbid(
      'cluster',
      ['cli', 'activation', 'erasures'],
      'the cluster is independent of the command line and of what plugins do'
    ),
    {
      name: 'src-imports-no-plugins',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/main\\.ts$' },
      to: { path: '^plugins/' }
    },
    {
      name: 'plugins-are-independent',
      comment:
        'plugins interact only through services and extension points, so that each can be replaced or left out',
      severity: 'error',
      from: { path: '^plugins/(add-ons/[^/]+|[^/]+)/', pathNot: ERASE_SELECTION },
      to: { path: '^plugins/', pathNot: '^plugins/$1/' }
    },
    {
      name: 'core-imports-no-add-ons',
      comment: 'the product must build without them (ADR 72)',
      severity: 'error',
      from: { pathNot: '^plugins/add-ons/' },
      to: { path: '^plugins/add-ons/' }
    },
    {
      name: 'shipped-plugins-import-only-the-public-api',
      comment: 'these plugins prove that a third party could have written them',
      severity: 'error',
      from: { path: '^plugins/add-ons/(encryption|oidc|rest-messages|webhook)/', pathNot: '/commands/' },
      to: { path: '^src/', pathNot: '^src/plugin-api\\.ts$' }
    },
    {
      name: 'consensus-core-imports-nothing',
      severity: 'error',
      from: { path: '^src/consensus/core/' },
      to: { pathNot: '^src/consensus/core/' }
    },
    ...layered('cluster', clusterLayers),
    {
      name: 'fastify-in-one-file',
      comment: 'routes are defined with defineRoute, and only the HTTP server mounts them',
      severity: 'error',
      from: { pathNot: '^plugins/rest/http-server\\.ts$' },
      to: { path: 'node_modules/fastify/' }
    },
    {
      name: 'io-libraries-only-in-plugins',
      severity: 'error',
      from: { path: '^src/', pathNot: '^src/client/grpc/' },
      to: {
        path: 'node_modules/(@grpc/grpc-js|rocksdb|classic-level|@harperfast/rocksdb-js|fastify|node-forge|prom-client)/'
      }
    },
    {
      name: 'import-areas-through-their-index',
      severity: 'error',
      // The dashboard page compiles state.ts without Node's type definitions, which the index files need.
      from: {
        path: '^(src|plugins)/([^/]+)/',
        pathNot: ['^plugins/add-ons/dashboard/state\\.ts$', CLI_GRPC]
      },
      to: {
        path: '^src/([^/]+)/.+',
        pathNot: [
          '^src/$2/',
          // The commands of add-ons are written like those of the core.
          '^src/cli/',
          // The dashboard's page shows these texts, and must not bundle the schemas that the index would bring along.
          '^src/api/quarantine-texts\\.ts$',
          '^src/kernel/kernel\\.ts$',
          '^src/[^/]+/(index|testing)\\.ts$',
          '^src/wire/generated/',
          '^src/kernel/di/decorators\\.ts$',
          '^src/wire/(grpc|http2)/index\\.ts$',
          '^src/wire/http2/frames\\.ts$'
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
