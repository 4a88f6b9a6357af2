/** Names that Windows reserves for devices, also with an extension. */
const DEVICE = /^(con|prn|aux|nul|com\d|lpt\d)$/i

/**
 * Number of the next context with this name; the first is 1. Names that differ only in upper and lower case count as one, because some
 * file systems give them the same directory, and data may be moved to such a file system.
 */
export function nextGeneration(generations: Readonly<Record<string, number>>, name: string): number {
  let highest = 0
  for (const [known, generation] of Object.entries(generations)) {
    if (known.toLowerCase() !== name.toLowerCase()) continue
    // Version 0.1.0 did not count names that are properties of every JavaScript object, like "constructor".
    highest = Math.max(highest, Number.isSafeInteger(generation) ? generation : 1)
  }
  return highest + 1
}

/**
 * The directory of a context below the event storage, the same on all nodes. If a node already uses that name for other files, its event
 * store chooses another one (`context-directories.ts`).
 */
export function directoryName(name: string, generation: number): string {
  const base = DEVICE.test(name) ? `context.${name}` : name
  return generation === 1 ? base : `${base}.${generation}`
}
