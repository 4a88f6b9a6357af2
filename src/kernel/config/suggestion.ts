import { distance as editDistance } from 'fastest-levenshtein'
import { normalizeKey } from './key.js'

const LENGTH_MAX = 120

/** Returns the name nearest to `key`, or undefined if none is within `editsMax` edits. By default, longer keys are allowed more edits. */
export function suggestName(key: string, names: Iterable<string>, editsMax?: number): string | undefined {
  if (key.length > LENGTH_MAX) return undefined
  const target = comparable(key)
  let best: string | undefined
  let bestDistance = (editsMax ?? Math.max(2, Math.floor(target.length / 5))) + 1
  for (const name of names) {
    const candidate = comparable(name)
    if (Math.abs(candidate.length - target.length) >= bestDistance) continue
    const distance = editDistance(target, candidate)
    if (distance < bestDistance) {
      best = name
      bestDistance = distance
    }
  }
  return best
}

/** Normalizes a name and strips the common prefix, which would otherwise make all names look similar. */
function comparable(name: string): string {
  return normalizeKey(name)
    .replaceAll('.', '')
    .replace(/^axoniqaxonserver/, '')
}
