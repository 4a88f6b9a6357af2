import { group, path, text } from '../property.js'

export const LOCATION_PROPERTIES = group('File locations', 'axoniq.axonserver', [
  path('.event.storage', './data', 'Directory of the event segments, one directory per context in it.'),
  path('.snapshot.storage', './data', 'Directory of snapshot files.', {
    accepted: 'Snapshots are kept in the state store below axoniq.axonserver.controldb-path.'
  }),
  path('.event.storages.<name>', null, 'Further directories for events, by name.', {
    accepted: 'A node keeps its events in one place. For old events on a cheaper disk, add a SECONDARY node.'
  }),
  path('.snapshot.storages.<name>', null, 'Further directories for snapshots, by name.', {
    accepted: 'Snapshots have one storage tier.'
  }),
  path(
    '.controldb-path',
    './data',
    'Directory of the state store: indexes, snapshots, configuration of the cluster.'
  ),
  path('.controldb-backup-location', '.', 'The node writes backups only below this directory.'),
  path('.pid-file-location', '.', 'Directory of the process id file AxonIQ.pid.'),
  path('.replication.log-storage-folder', './log', 'Directory of the replication log.', {
    defaultText:
      '`_journal` below axoniq.axonserver.controldb-path, so that one volume can hold everything; `./log` if that directory exists already'
  }),
  path(
    '.accesscontrol.token-dir',
    './security',
    'Directory for the system token that is made at the first start.'
  ),
  path('.enterprise.license-directory', '.', 'Directory of the license file.', {
    accepted: 'No license is needed.'
  }),
  path('.transformation.storage', 'transformation', 'Directory of event transformations in progress.', {
    accepted: 'The state store holds their changes.'
  }),
  path('.clustertemplate.path', './cluster-template.yml', 'Cluster template, applied once by an empty node.')
])

const SUFFIX = { accepted: 'File names are fixed.' }

export const FILE_NAME_PROPERTIES = group('File names', 'axoniq.axonserver', [
  text('.event.events-suffix', '.events', 'Ending of event segments.', SUFFIX),
  text('.event.index-suffix', '.index', 'Ending of event indexes.', SUFFIX),
  text('.event.bloom-index-suffix', '.bloom', 'Ending of bloom filters for events.', SUFFIX),
  text('.event.new-index-suffix', '.nindex', 'Ending of jump-skip indexes for events.', SUFFIX),
  text('.event.global-index-suffix', '.xref', 'Ending of global indexes for events.', SUFFIX),
  text('.snapshot.events-suffix', '.snapshots', 'Ending of snapshot segments.', SUFFIX),
  text('.snapshot.index-suffix', '.sindex', 'Ending of snapshot indexes.', SUFFIX),
  text('.snapshot.bloom-index-suffix', '.sbloom', 'Ending of bloom filters for snapshots.', SUFFIX),
  text('.snapshot.new-index-suffix', '.snindex', 'Ending of jump-skip indexes for snapshots.', SUFFIX),
  text('.snapshot.global-index-suffix', '.sxref', 'Ending of global indexes for snapshots.', SUFFIX),
  text('.replication.index-suffix', '.index', 'Ending of indexes of the replication log.', SUFFIX),
  text('.replication.log-suffix', '.log', 'Ending of replication log files.', SUFFIX)
])
