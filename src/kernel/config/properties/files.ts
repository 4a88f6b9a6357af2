import { group, path, text } from '../property.js'

export const LOCATION_PROPERTIES = group('File locations', 'axoniq.axonserver', [
  path('.event.storage', './data', 'Directory for event segments. Each context has its own subdirectory.'),
  path('.snapshot.storage', './data', 'Directory for snapshot files.', {
    noEffect: 'Snapshots are stored in the state store, under axoniq.axonserver.controldb-path.'
  }),
  path('.event.storages.<name>', null, 'Additional named storage locations for events.', {
    noEffect:
      'A node stores all of its events in one location. To move old events to a cheaper disk, add a SECONDARY node.'
  }),
  path('.snapshot.storages.<name>', null, 'Additional named storage locations for snapshots.', {
    noEffect: 'Snapshots have only one storage tier.'
  }),
  path(
    '.controldb-path',
    './data',
    'Directory for the state store, which holds indexes, snapshots and cluster metadata.'
  ),
  path(
    '.controldb-backup-location',
    '.',
    'Directory for backups. A running node writes backups only under this directory.'
  ),
  path('.pid-file-location', '.', 'Directory for the PID file, `AxonIQ.pid`.'),
  path('.replication.log-storage-folder', './log', 'Directory for the journal (the replication log).', {
    defaultText:
      '`./log` if that directory already exists, otherwise `_journal` under `axoniq.axonserver.controldb-path` (so that one volume can hold all data)'
  }),
  path(
    '.accesscontrol.token-dir',
    './security',
    'Directory for the system token, which is generated on first startup.'
  ),
  path('.enterprise.license-directory', '.', 'Directory that contains the license file.', {
    noEffect: 'Myelin does not need a license key.'
  }),
  path('.transformation.storage', 'transformation', 'Directory for event transformations in progress.', {
    noEffect: 'Pending changes are stored in the state store.'
  }),
  path(
    '.clustertemplate.path',
    './cluster-template.yml',
    'Cluster template file, which is applied once when a node starts without data.'
  )
])

const SUFFIX = { noEffect: 'File names are fixed.' }

export const FILE_NAME_PROPERTIES = group('File names', 'axoniq.axonserver', [
  text('.event.events-suffix', '.events', 'File extension of event segments.', SUFFIX),
  text('.event.index-suffix', '.index', 'File extension of event indexes.', SUFFIX),
  text('.event.bloom-index-suffix', '.bloom', 'File extension of Bloom filters for events.', SUFFIX),
  text('.event.new-index-suffix', '.nindex', 'File extension of jump-skip indexes for events.', SUFFIX),
  text('.event.global-index-suffix', '.xref', 'File extension of global indexes for events.', SUFFIX),
  text('.snapshot.events-suffix', '.snapshots', 'File extension of snapshot segments.', SUFFIX),
  text('.snapshot.index-suffix', '.sindex', 'File extension of snapshot indexes.', SUFFIX),
  text('.snapshot.bloom-index-suffix', '.sbloom', 'File extension of Bloom filters for snapshots.', SUFFIX),
  text(
    '.snapshot.new-index-suffix',
    '.snindex',
    'File extension of jump-skip indexes for snapshots.',
    SUFFIX
  ),
  text('.snapshot.global-index-suffix', '.sxref', 'File extension of global indexes for snapshots.', SUFFIX),
  text('.replication.index-suffix', '.index', 'File extension of replication log indexes.', SUFFIX),
  text('.replication.log-suffix', '.log', 'File extension of replication log segments.', SUFFIX)
])
