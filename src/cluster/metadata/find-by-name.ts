interface Named {
  readonly name: string
}

const indexes = new WeakMap<readonly Named[], ReadonlyMap<string, Named>>()

/** Searches a list that never changes. The first search builds an index, so that later ones do not depend on the length. */
export function findByName<T extends Named>(records: readonly T[], name: string): T | undefined {
  let index = indexes.get(records)
  if (index === undefined) {
    index = new Map(records.map(record => [record.name, record]))
    indexes.set(records, index)
  }
  return index.get(name) as T | undefined
}
