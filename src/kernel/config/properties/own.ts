import { choice, dataSize, duration, flag, group, int, list, path, text } from '../property.js'

export const PLUGIN_PROPERTIES = group('Plugins and uploads', 'axoniq.axonserver', [
  flag('.plugins-enabled', true, 'Let plugins be installed at run time.'),
  path('.plugin-package-directory', 'plugins/bundles', 'Directory of uploaded plugins.'),
  path('.plugin-cache-directory', 'plugins/cache', 'Work directory of plugins.', {
    accepted: 'Plugins need no cache.'
  }),
  choice(
    '.plugin-clean-policy',
    ['none', 'onFirstInit'],
    'onFirstInit',
    'When the plugin cache is emptied.',
    {
      accepted: 'Plugins need no cache.'
    }
  ),
  dataSize('spring.servlet.multipart.max-file-size', '25MB', 'Largest file that can be uploaded.', {
    min: 0
  }),
  dataSize('spring.servlet.multipart.max-request-size', '25MB', 'Largest upload request.', { min: 0 })
])

const PATTERN = { accepted: 'The layout of a line is fixed; logging.format=json gives objects.' }

export const LOGGING_PROPERTIES = group('Logging', 'logging', [
  choice(
    '.level.<logger>',
    ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'OFF'],
    null,
    'Lowest level that is logged, for a logger and all loggers below it. `root` means every logger.',
    { defaultText: 'WARN for root, INFO for io.axoniq.axonserver and AUDIT' }
  ),
  path('.file.name', null, 'Log into this file too, and start a new one when it is full.', {
    aliases: ['.file']
  }),
  path('.file.path', null, 'Directory for a log file spring.log, where logging.file.name is not set.', {
    aliases: ['.path']
  }),
  dataSize('.file.max-size', '10MB', 'Size at which a log file is full.', {
    min: 1,
    aliases: ['.logback.rollingpolicy.max-file-size']
  }),
  int('.file.max-history', 7, 'How many full log files are kept.', {
    min: 0,
    max: 1000,
    aliases: ['.logback.rollingpolicy.max-history']
  }),
  path('.config', null, 'Logback file. Only the names of the log files in it are used.'),
  text('.pattern.console', null, 'Layout of a line on standard output.', PATTERN),
  text('.pattern.file', null, 'Layout of a line in the log file.', PATTERN),
  choice(
    '.format',
    ['text', 'json'],
    'text',
    'Format of the log: lines of text for people, or one JSON object per line.'
  )
])

/** The built-in plugins that run unless `myelin.plugins` says otherwise. */
export const DEFAULT_PLUGINS: readonly string[] = [
  'grpc',
  'tls',
  'journal',
  'peers',
  'raft',
  'rocksdb',
  'eventstore',
  'search',
  'messaging',
  'rest-messages',
  'cluster',
  'backup',
  'access-control',
  'rest',
  'dashboard'
]

export const OWN_PROPERTIES = group('Myelin', 'myelin', [
  list(
    '.plugins',
    DEFAULT_PLUGINS.join(', '),
    'Plugins to load. +./mine.js adds one to the default list, -rocksdb removes one; a list without signs replaces it.'
  ),
  list('.plugin-path', null, 'Further directories that are searched for plugin packages.'),
  text(
    '.accesscontrol.previous-internal-token',
    null,
    'The old internal-token, still accepted while the nodes change to a new one. See docs/security.md.',
    { sensitive: true }
  ),
  list(
    '.http.allowed-hosts',
    null,
    'Without access control: further names under which browsers may open this node over plain HTTP, such as that of a proxy. `*.example.com` allows a domain, `*` every name. See docs/proxies.md.'
  ),
  flag(
    '.audit.messages',
    false,
    'Log sender, name and id of every event, snapshot, command and query under AUDIT.messages. Lowers the throughput.'
  ),
  text('.services.<service>', null, 'Plugin to use for a service that several plugins provide.'),
  flag('.config.strict', false, 'Refuse to start when the configuration causes a warning.'),
  duration(
    '.tls.check-interval',
    '1m',
    'How often the server checks whether certificate files have changed; 0: never.',
    {
      min: 0
    }
  ),
  int('.dcb.max-tags-per-event', 1000, 'Most tags of one event in a DCB context.', { min: 1 }),
  int('.dcb.max-tags-per-transaction', 200_000, 'Most tags of all events in one append.', { min: 1 }),
  dataSize('.dcb.max-tag-size', '64KB', 'Largest size of the key and the value of a tag together.', {
    min: 1
  }),
  int('.dcb.max-criteria-terms', 10_000, 'Most tags and names in the criteria of one call.', { min: 1 }),
  dataSize('.event.max-transaction-size', '16MB', 'Largest total size of the events in one append.', {
    min: 1
  }),
  duration(
    '.event.secondary-timeout',
    '30s',
    'How long a read of dropped or corrupt events waits for a node that has them.',
    { min: 0 }
  ),
  duration(
    '.scrub.interval',
    '7d',
    'The time in which the background scrub reads all data of the node. It reads at least 1MB per second.',
    { min: 1000 }
  ),
  dataSize(
    '.scrub.rate-max',
    '32MB',
    'Bytes per second that a scrub reads at most. "myelin scrub" runs at this rate.',
    { min: 65536 }
  ),
  dataSize(
    '.event.read-cache-size',
    '32MB',
    'Memory for caching the parts of event segments that were read.',
    {
      min: 0
    }
  ),
  dataSize(
    '.event.index-cache-size',
    '32MB',
    'Memory for caching where the older events of aggregates are, for all contexts together; 0: no cache.',
    { min: 0 }
  ),
  dataSize(
    '.event.aggregate-filter-size',
    '64MB',
    'Most memory for the filters that tell that an aggregate is new, for all contexts together. An aggregate takes 2 to 4 bytes; 0: no filters.',
    { min: 0 }
  ),
  dataSize(
    '.event.tail-cache-size',
    '4MB',
    'Memory for caching the newest events of a context. All contexts together use at most 16 times as much.',
    { min: 0 }
  ),
  flag(
    '.event.take-over-unknown',
    false,
    'When neither the state store nor the journal knows the events in the directory of a context, the context takes them over (docs/recovery.md).'
  ),
  int('.search.concurrent-max', 8, 'Searches that a node runs at once, each in a process of its own.', {
    min: 0
  }),
  int(
    '.search.concurrent-per-caller-max',
    4,
    'With access control: searches that a node runs at once for one user or application.',
    { min: 1 }
  ),
  dataSize('.search.memory-max', '256MB', 'Largest heap of the process of a search.', {
    min: 32 * 1024 * 1024
  }),
  int('.search.rows-max', 100_000, 'Most groups of a search, and the highest limit that a query may name.', {
    min: 1
  }),
  int(
    '.search.waiting-rows-max',
    10_000,
    'A search pauses when more rows wait for its caller, and fails if the caller takes none.',
    { min: 1 }
  ),
  dataSize('.search.row-size-max', '2MB', 'The longest texts of a larger row are cut.', { min: 1024 }),
  duration(
    '.search.step-timeout',
    10_000,
    'A search fails if it needs longer for 64 KB of events, or for one larger event.',
    { min: 1, max: 2_147_483_647 }
  ),
  dataSize(
    '.event.unwritten-bytes-max',
    '64MB',
    'Applied events that may wait in memory to be written to their segments. Beyond this, appends wait, or are refused when the disk is full.',
    {
      min: 1
    }
  ),
  path('.journal.directory', null, 'Directory of the journal.', {
    inherits: 'axoniq.axonserver.replication.log-storage-folder'
  }),
  dataSize('.journal.segment-size', '64MB', 'Size of a journal file.', { min: 1, max: 2_147_483_647 }),
  dataSize(
    '.journal.batch-bytes-max',
    '4MB',
    'Largest amount of data that the journal combines into one write.',
    { min: 1 }
  ),
  dataSize(
    '.journal.queue-bytes-max',
    '256MB',
    'Largest amount of data that may wait to be written to the journal.',
    { min: 1 }
  ),
  duration(
    '.journal.quick-sync-limit',
    '1ms',
    'Small writes are synced without a helper thread as long as a sync takes no longer than this; 0: always with a helper thread.',
    { min: 0 }
  ),
  dataSize(
    '.journal.reserve-size',
    '16MB',
    'Disk space that the journal keeps in reserve, to finish writes in progress when the disk is full.',
    { min: 0 }
  ),
  duration(
    '.raft.commit-notice-delay',
    '2ms',
    'After a commit, a leader waits this long for the next append, which also tells the followers what is committed. Without one it sends them a separate message.',
    { min: 0 }
  ),
  duration(
    '.raft.leader-balance-interval',
    '10s',
    'How often a node checks how many replication groups it leads. If it leads more than two above its share, it hands a quarter of the excess over. 0: never.',
    { min: 0 }
  ),
  text(
    '.cluster.continue-alone',
    null,
    'Last resort when the majority of a cluster is lost for good: the name of that cluster, which this node then continues alone. See docs/operations.md.'
  ),
  list(
    '.autocluster.peers',
    null,
    'Internal addresses (host or host:port) of all nodes of the cluster. An empty `autocluster.first` founds a cluster only after each of them whose name resolves has answered that it is in none (docs/operations.md).'
  ),
  dataSize(
    '.raft.peer-queue-bytes-max',
    '8MB',
    'Largest amount of Raft messages that may wait for one other node. Further messages are dropped, and sent again later.',
    {
      min: 1
    }
  ),
  dataSize('.raft.message-bytes-max', '256MB', 'Largest message that is accepted from another node.', {
    min: 1
  }),
  duration('.checkpoint.interval', '5s', 'How often changes in memory are written to the state store.', {
    min: 1
  }),
  dataSize(
    '.checkpoint.replay-bytes-max',
    '64MB',
    'Largest part of the journal that a start may have to read again. Beyond this, a checkpoint is written early.',
    {
      min: 1
    }
  ),
  dataSize(
    '.storage.free-bytes-min',
    '64MB',
    'New events are refused while a disk has less free space than this.',
    {
      min: 0
    }
  ),
  int(
    '.backup.time-percent',
    4,
    'Share of the time in which a backup works while the node is busy. On an idle node it hardly pauses.',
    { min: 1, max: 100 }
  ),
  choice(
    '.storage.engine',
    ['auto', 'rocksdb', 'harperfast', 'classic-level'],
    'auto',
    'Database library of the state store; auto: the first one that works on this machine.'
  ),
  dataSize(
    '.messaging.held-bytes-max',
    '256MB',
    'Memory for commands in progress; queries and subscription queries each get as much. The last quarter is kept for small messages.',
    { min: 1 }
  ),
  choice(
    '.grpc.transport',
    ['own', 'grpc-js'],
    'own',
    'Implementation of HTTP/2 and gRPC for clients: that of Myelin (own), or the library @grpc/grpc-js.'
  ),
  dataSize(
    '.grpc.stream-buffer-bytes',
    '256KB',
    'Unsent data that one stream may hold before its sender has to wait.',
    {
      min: 1
    }
  ),
  int(
    '.grpc.max-connections',
    20_000,
    'Client connections that may be open at the same time, if the limit of open files allows it (docs/security.md).',
    { min: 1 }
  ),
  text('.grpc.bind-address', null, 'Address that the port for clients binds to.', {
    defaultText: 'all addresses'
  }),
  text('.cluster.bind-address', null, 'Address that the port for the other nodes binds to.', {
    defaultText: 'all addresses'
  }),
  duration('.grpc.drain-timeout', '5s', 'How long a stop waits for calls in progress to end.', {
    max: 9 * 60_000
  })
])
