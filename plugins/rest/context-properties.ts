const NO_EFFECT = 'This version keeps the value, and does not act on it.'

/** The properties of a context that clients and dashboards offer. */
export const CONTEXT_PROPERTIES = ['event', 'snapshot'].flatMap(kind => [
  { key: `${kind}.storage`, description: `Directory of the ${kind}s. ${NO_EFFECT}`, updatable: false },
  {
    key: `${kind}.index-format`,
    description: `Kind of the index of ${kind}s. ${NO_EFFECT}`,
    updatable: false
  },
  { key: `${kind}.segment-size`, description: `Size of a file of ${kind}s. ${NO_EFFECT}`, updatable: true },
  {
    key: `${kind}.retention-time`,
    description: `How long primaries keep ${kind}s. ${NO_EFFECT}`,
    updatable: true
  }
])
