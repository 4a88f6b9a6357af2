interface Named {
  readonly name: string
}

const indexes = new WeakMap<readonly Named[], ReadonlyMap<string, Named>>()

/** Looks up a record by name in an immutable list. The first call builds an index, so later calls take constant time. */
export function findByName<T extends Named>(records: readonly T[], name: string): T | undefined {
  let index = indexes.get(records)
  if (index === undefined) {
    index = new Map(records.map(record => [record.name, record]))
    indexes.set(records, index)
  }
  return index.get(name) as T | undefined
}
