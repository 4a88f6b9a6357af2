import { DELETED_EVENTS, DELETES_LAST_COPY, RETENTION_TIME } from '../../src/cluster/index.js'

const NO_EFFECT = 'This version keeps the value, and does not act on it.'

const FILE_PROPERTIES = ['event', 'snapshot'].flatMap(kind => [
  { key: `${kind}.storage`, description: `Directory of the ${kind}s. ${NO_EFFECT}`, updatable: false },
  {
    key: `${kind}.index-format`,
    description: `Kind of the index of ${kind}s. ${NO_EFFECT}`,
    updatable: false
  },
  { key: `${kind}.segment-size`, description: `Size of a file of ${kind}s. ${NO_EFFECT}`, updatable: true }
])

/** The properties of a context that clients and dashboards offer. */
export const CONTEXT_PROPERTIES = [
  ...FILE_PROPERTIES,
  {
    key: RETENTION_TIME,
    description: 'How long primaries keep events that a SECONDARY has, for example 30d.',
    updatable: true
  },
  {
    key: DELETES_LAST_COPY,
    description: `true: while the context has no SECONDARY, events older than ${RETENTION_TIME} are deleted on all nodes, for good. That time then needs a unit.`,
    updatable: true
  },
  {
    key: DELETED_EVENTS,
    description:
      'fail (default): a DCB read or condition that reaches deleted events fails. ignore: they count as if they had never existed.',
    updatable: true
  },
  {
    key: 'snapshot.retention-time',
    description: `How long primaries keep snapshots. ${NO_EFFECT}`,
    updatable: true
  }
]
