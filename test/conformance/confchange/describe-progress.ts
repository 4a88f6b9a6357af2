import type { ProgressTracker } from '../../../src/consensus/core/tracker.js'

/** Formats the progress of each member on its own line, in ascending order of id. */
export function describeProgress({ ids, progress }: ProgressTracker): string {
  return ids.map(id => `${id}: ${progress.get(id)}\n`).join('')
}
