import { choice, dataSize, duration, flag, group, int, list, path, text } from '../property.js'

/** The properties that Axon Server does not have. */
export const MYELIN_PROPERTIES = [
  ...group('Plugins', 'myelin', [
    list(
      '.plugins',
      null,
      'Plugins to load. `+./mine.js` adds a plugin to the default list and `-rocksdb` removes one. A list without any `+` or `-` replaces the default list.',
      { defaultText: 'the core plugins, and the add-ons that are on by default' }
    ),
    list('.plugin-path', null, 'Additional directories to search for plugin packages.'),
    text('.services.<service>', null, 'Plugin to use for a service that several plugins provide.'),
    list(
      '.node-local-plugins',
      null,
      'Names of plugins that are loaded on only some nodes on purpose. `myelin status` reports any other plugin that differs between nodes.'
    ),
    duration(
      '.interceptor.timeout',
      '5s',
      'Deadline for one call of an asynchronous hook of an [interceptor](interceptors.md), and for a plugin to start in a context.',
      { min: 1 }
    ),
    path(
      '.secrets.directory',
      './secrets',
      "Directory with one file per secret. A plugin's configuration for a context refers to a file as `secret:NAME`."
    )
  ]),
  ...group('Node', 'myelin', [
    flag('.config.strict', false, 'Refuse to start if the configuration causes any warning.'),
    text('.bind-address', null, 'Address that every port binds to, unless it has an address of its own.', {
      defaultText: 'all interfaces, or `127.0.0.1` with `npm start` and `myelin start --loopback`'
    }),
    text('.grpc.bind-address', null, 'Address that the client port binds to.', { inherits: '.bind-address' }),
    text('.cluster.bind-address', null, 'Address that the internal port binds to.', {
      inherits: '.bind-address'
    })
  ]),
  ...group('Access control', 'myelin', [
    text(
      '.accesscontrol.previous-internal-token',
      null,
      'The previous `internal-token`, which is still accepted while you rotate the token across the nodes. See [Enable access control](../how-to/enable-access-control.md#rotate-tokens).',
      { sensitive: true }
    ),
    list(
      '.http.allowed-hosts',
      null,
      'Additional host names that browsers may use to reach this node over plain HTTP, such as the name of a proxy. With access control, it matters only for a port on loopback, and only before a login. `*.example.com` allows a whole domain, and `*` allows any name. See [Run behind a proxy](../how-to/run-behind-a-proxy.md).'
    )
  ]),
  ...group('TLS', 'myelin', [
    duration(
      '.tls.check-interval',
      '1m',
      'Interval between checks for changed certificate files. `0` disables reloading.',
      {
        min: 0
      }
    )
  ]),
  ...group('Logging', 'myelin', [
    flag(
      '.audit.messages',
      false,
      'Log the sender, name and ID of every event, snapshot, command and query to the `AUDIT.messages` logger. This reduces throughput.'
    )
  ]),
  ...group('Cluster', 'myelin', [
    text(
      '.cluster.continue-alone',
      null,
      'Quorum-loss recovery: the name of a cluster that has permanently lost a majority of its nodes. If set, this node becomes the only member of that cluster. See [Recover from quorum loss](../how-to/recover-from-quorum-loss.md).'
    ),
    flag(
      '.autocluster.require-all-peers',
      false,
      'Wait also for those `myelin.autocluster.peers` whose names do not resolve, before bootstrapping a cluster. Docker and Kubernetes remove the name of a stopped container, although its volume may hold the cluster.'
    ),
    flag(
      '.autocluster.require-restore',
      false,
      'Never bootstrap an empty cluster, because the first node is to be restored from a backup. That node still rejoins an existing cluster.'
    ),
    duration(
      '.readiness.timeout',
      '30s',
      'How long after startup `/actuator/health/readiness` waits for this node to join its cluster and catch up. The node then reports that it is ready regardless, in case the nodes that it needs do not start until it does.'
    ),
    flag(
      '.readiness.require-cluster',
      false,
      'Stay unready after `myelin.readiness.timeout` while this node has not fully joined its cluster, or knows no leader of any context. A rolling update with a faulty configuration then stops at the first node. Do not set this if nodes start only after others are ready.'
    ),
    list(
      '.autocluster.peers',
      null,
      'Internal addresses (`host` or `host:port`) of all nodes in the cluster. If the `autocluster.first` node starts without data, it bootstraps a cluster only after every peer whose name resolves has confirmed that it does not already belong to a cluster. This prevents split brain. Any other node joins through a peer if it cannot join through the first node. See [Form a cluster](../how-to/form-a-cluster.md).'
    ),
    choice(
      '.autocluster.role',
      ['PRIMARY', 'ACTIVE_BACKUP', 'PASSIVE_BACKUP', 'SECONDARY', 'MESSAGING_ONLY'],
      'PRIMARY',
      '[Role](../concepts/node-roles.md#the-role-of-a-whole-node) with which this node joins its cluster automatically. Any role but `PRIMARY` applies to all present and future contexts, and `autocluster.contexts` is then ignored. To change the role of a node that has joined, use `myelin set-node-role`.'
    )
  ]),
  ...group('Replication', 'myelin', [
    duration(
      '.raft.commit-notice-delay',
      '2ms',
      'How long a leader waits to piggyback a new commit index on the next append. If there is no append in that time, the leader notifies the followers in a separate message.',
      { min: 0 }
    ),
    duration(
      '.raft.leader-balance-interval',
      '10s',
      'Interval at which a node rebalances leadership. A node that leads at least two contexts more than another transfers a quarter of its excess, and at least one context. Pinned leaders are left in place. `0` disables rebalancing.',
      { min: 0 }
    ),
    dataSize(
      '.raft.catch-up-bytes-max',
      '16MB',
      'How far a member can fall behind in a context, during a pause or a restart of up to a minute, and still catch up without a state transfer. The journal keeps that much for each context, and eight times as much in total.',
      { min: 0 }
    ),
    dataSize(
      '.raft.peer-queue-bytes-max',
      '8MB',
      'Maximum size of the Raft messages queued for one peer. Further messages are dropped and retransmitted later.',
      {
        min: 1
      }
    ),
    dataSize('.raft.message-bytes-max', '256MB', 'Maximum size of a message from another node.', {
      min: 1
    })
  ]),
  ...group('Admission control', 'myelin.admission', [
    dataSize(
      '.memory-max',
      '400MB',
      'Memory that the node may hold on behalf of clients: requests, queued messages, registrations and unread responses. See [Limits](limits.md#shared-resources). The default [shrinks in a small container](limits.md#memory-of-the-process).',
      { min: 1024 * 1024 }
    ),
    int(
      '.context-percent',
      75,
      'Share of a resource that one context may use, out of what everyone else leaves free.',
      { min: 1, max: 100 }
    ),
    int('.caller-percent', 60, 'The same share for one application or user, in all contexts together.', {
      min: 1,
      max: 100
    }),
    int(
      '.client-percent',
      50,
      'The same share for one connection, or for the queue of one message handler.',
      { min: 1, max: 100 }
    )
  ]),
  ...group('Messaging', 'myelin', [
    int(
      '.messaging.entries-per-context-max',
      50_000,
      'Limit on the handler registrations of one context on one node. Its clients, and its event processors with their segments, each have a separate limit of the same size.',
      { min: 1 }
    ),
    choice(
      '.grpc.transport',
      ['own', 'grpc-js'],
      'own',
      "HTTP/2 and gRPC implementation for client connections: Myelin's built-in one (`own`) or the `@grpc/grpc-js` library."
    ),
    dataSize(
      '.grpc.stream-buffer-bytes',
      '256KB',
      'Maximum amount of unsent data buffered per stream before backpressure is applied to the sender.',
      {
        min: 1
      }
    ),
    int(
      '.grpc.max-connections',
      20_000,
      'Maximum number of open client connections, subject to the open file limit. See [Limits](limits.md#open-files).',
      { min: 1 }
    ),
    duration(
      '.grpc.drain-timeout',
      '5s',
      'How long a graceful shutdown waits for calls in progress to finish.',
      {
        max: 9 * 60_000
      }
    )
  ]),
  ...group('Event store', 'myelin', [
    int('.dcb.max-tags-per-event', 1000, 'Maximum number of tags per event in a DCB context.', { min: 1 }),
    int('.dcb.max-tags-per-transaction', 200_000, 'Maximum total number of tags in one append.', { min: 1 }),
    dataSize('.dcb.max-tag-size', '64KB', 'Maximum combined size of the key and value of a tag.', {
      min: 1
    }),
    int(
      '.dcb.max-criteria-terms',
      10_000,
      'Maximum number of tags and event names in the criteria of one call.',
      { min: 1 }
    ),
    dataSize(
      '.dcb.state-cache-size',
      '32MB',
      "Size of the cache for the snapshots of the TypeScript client's states, shared by all contexts. `0` disables the cache.",
      { min: 0 }
    ),
    dataSize('.event.max-transaction-size', '16MB', 'Maximum total size of the events in one append.', {
      min: 1
    }),
    duration(
      '.event.secondary-timeout',
      '30s',
      'How long a read of offloaded or corrupt events waits for another node to supply them.',
      { min: 0 }
    ),
    dataSize(
      '.event.read-cache-size',
      '48MB',
      'Size of the cache for the events and index entries of recently used entities, shared by all contexts. At most 8GB is used. `0` disables the cache. If this is not set and the machine has memory to spare, the cache grows while entities miss it, to at most an eighth of the memory and about 1GB.',
      { min: 0 }
    ),
    int(
      '.event.read-workers',
      null,
      'Maximum number of worker threads for replays, sources and aggregate reads. They start on demand, and each takes 16MB of `myelin.admission.memory-max`. By default, one fewer than the number of cores but at least one, and no more than fit in a quarter of that memory. With `0`, the main thread does their work.',
      { min: 0, max: 64 }
    ),
    dataSize(
      '.event.index-cache-size',
      '32MB',
      'Size of the cache for the locations of older aggregate events.',
      { noEffect: 'All readers share one cache; see myelin.event.read-cache-size.' }
    ),
    dataSize(
      '.event.aggregate-filter-size',
      '64MB',
      'Maximum memory for the Bloom filters that detect new aggregates and tags, shared by all contexts. Each takes 2 to 4 bytes. `0` disables the filters.',
      { min: 0 }
    ),
    dataSize(
      '.event.tail-cache-size',
      '1MB',
      'Size of the cache for the newest events of each context. All contexts together use at most 16 times this amount.',
      { min: 0 }
    ),
    flag(
      '.event.take-over-unknown',
      false,
      'Let a context adopt the event files in its directory even if they are unknown to both the state store and the journal. See [Recover a data directory](../how-to/recover-a-data-directory.md).'
    ),
    dataSize(
      '.event.unwritten-bytes-max',
      '64MB',
      'Size of the memory buffer for events that have been applied but not yet written to their segments. At the limit, appends wait (backpressure). If the disk is also full, they are rejected.',
      {
        min: 1
      }
    )
  ]),
  ...group('Storage', 'myelin', [
    duration(
      '.scrub.interval',
      '7d',
      'Target duration of one background scrub of all data on the node. The scrub reads at least 1MB per second.',
      { min: 1000 }
    ),
    dataSize(
      '.scrub.rate-max',
      '32MB',
      'Maximum number of bytes per second that a scrub reads. `myelin scrub` runs at this rate.',
      { min: 65536 }
    ),
    path(
      '.journal.directory',
      null,
      'Directory for the journal, the write-ahead log that all replication groups share.',
      {
        inherits: 'axoniq.axonserver.replication.log-storage-folder'
      }
    ),
    dataSize('.journal.segment-size', '64MB', 'Size of a journal segment file.', {
      min: 1,
      max: 2_147_483_647
    }),
    dataSize(
      '.journal.batch-bytes-max',
      '4MB',
      'Maximum amount of data that the journal combines into one write (group commit).',
      { min: 1 }
    ),
    dataSize(
      '.journal.queue-bytes-max',
      '256MB',
      'Maximum amount of data queued for writing to the journal.',
      {
        min: 1
      }
    ),
    duration(
      '.journal.quick-sync-limit',
      '1ms',
      'Latency threshold for fsyncs on the main thread. While fsyncs are at least this fast, small writes are fsynced on the main thread to reduce latency. `0` means always use the thread pool.',
      { min: 0 }
    ),
    dataSize(
      '.journal.reserve-size',
      '16MB',
      'Disk space that the journal reserves so that it can finish writes in progress when the disk fills up.',
      { min: 0 }
    ),
    duration(
      '.checkpoint.interval',
      '5s',
      'Interval between checkpoints, which write in-memory changes to the state store.',
      {
        min: 1
      }
    ),
    dataSize(
      '.checkpoint.replay-bytes-max',
      '64MB',
      'Maximum amount of journal data to replay at startup. Exceeding it triggers an early checkpoint.',
      {
        min: 1
      }
    ),
    dataSize(
      '.storage.free-bytes-min',
      '64MB',
      'Minimum free disk space. New events are rejected while a disk has less than this.',
      {
        min: 0
      }
    ),
    int(
      '.metrics.series-max',
      1000,
      'Maximum number of series per metric and context whose labels clients choose, such as stream ids and message names. Further series are added to one with the label `overflow="true"`.',
      { min: 0 }
    ),
    dataSize(
      '.metrics.size-max',
      '8MB',
      'Maximum total size, in `/actuator/prometheus`, of the series whose labels clients choose. The contexts share it fairly, and none gets more than a quarter.',
      { min: 0 }
    ),
    choice(
      '.storage.engine',
      ['auto', 'rocksdb', 'harperfast', 'classic-level'],
      'auto',
      'Storage engine for the state store. `auto` selects a RocksDB binding. Only where none can run does it create a LevelDB store (`classic-level`), with a warning.'
    )
  ])
]
