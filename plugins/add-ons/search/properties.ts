import type { PropertyDeclaration, Settings } from '../../../src/kernel/index.js'

/** What a search process adds to the node's memory before it grows. It shares the executable with the node. */
const PROCESS_BYTES = 40 * 1024 * 1024

const PROPERTIES = [
  {
    name: 'axoniq.axonserver.query.limit',
    type: 'int',
    default: 200,
    min: 0,
    doc: 'Maximum number of rows that a search returns if its query specifies no limit.'
  },
  {
    name: 'axoniq.axonserver.query.timeout',
    type: 'duration',
    default: 300_000,
    min: 1,
    max: 2_147_483_647,
    doc: 'Maximum duration of a search.'
  },
  {
    name: 'axoniq.axonserver.streams.thread-count',
    type: 'int',
    default: 4,
    min: 1,
    memoryBytesPerUnit: PROCESS_BYTES,
    doc: 'Maximum number of processes that evaluate the filters and payload paths of persistent streams.'
  },
  {
    name: 'myelin.search.concurrent-max',
    type: 'int',
    default: 8,
    min: 0,
    memoryBytesPerUnit: PROCESS_BYTES,
    doc: 'Maximum number of concurrent searches on a node. Each search runs in its own process. One context may use half of what other contexts leave free.'
  },
  {
    name: 'myelin.search.concurrent-per-caller-max',
    type: 'int',
    default: 3,
    min: 1,
    doc: 'Maximum number of concurrent searches on a node per user or application. Applies only with access control.'
  },
  {
    name: 'myelin.search.memory-max',
    type: 'dataSize',
    default: '256MB',
    min: 32 * 1024 * 1024,
    memoryBytesPerUnit: 2,
    doc: 'Maximum resident memory of a search or filter process, and of the combined growth of the processes of one context. A process may always use 96MB.'
  },
  {
    name: 'myelin.search.rows-max',
    type: 'int',
    default: 100_000,
    min: 1,
    doc: 'Maximum number of groups that a search may produce. This is also the highest row limit that a query may specify.'
  },
  {
    name: 'myelin.search.waiting-rows-max',
    type: 'int',
    default: 10_000,
    min: 1,
    doc: 'Maximum number of rows buffered for the client of a search. At the limit, the search pauses. If the client stops reading, the search fails.'
  },
  {
    name: 'myelin.search.row-size-max',
    type: 'dataSize',
    default: '2MB',
    min: 1024,
    doc: 'Maximum size of a result row. In a larger row, the longest strings are truncated.'
  },
  {
    name: 'myelin.search.step-timeout',
    type: 'duration',
    default: 10_000,
    min: 1,
    max: 2_147_483_647,
    doc: 'CPU time limit for a search to process 64KB of events (or one larger event). A search that exceeds the limit fails.'
  }
] as const satisfies readonly PropertyDeclaration[]

export default PROPERTIES

export type SearchSettings = Settings<(typeof PROPERTIES)[number]['name']>
