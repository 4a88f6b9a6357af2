import type { Corrections, EventRun } from '../../../storage/index.js'
import type { Transformation } from './transformation.js'
import type { TransformationStore } from './transformation-store.js'

export interface Unfinished {
  transformation: Transformation
  /** The files of this member have all its changes below this token. */
  rewrittenTo: number
}

/**
 * The transformations for which this member still has to rewrite segments or delete keys, the oldest first. Readers get the changes of the
 * applied ones from the keys meanwhile. So a member that is slow, was away or has a full disk serves no old content, and delays nobody.
 */
export class Backlog implements Corrections {
  readonly items: Unfinished[] = []

  constructor(private readonly stored: TransformationStore) {}

  /** Takes note of the new state of a transformation. */
  update(transformation: Transformation): void {
    const { state, number, extent } = transformation
    const last = this.items.at(-1)
    if (last?.transformation.number === number) last.transformation = transformation
    else if (state !== 'ACTIVE')
      this.items.push({ transformation, rewrittenTo: state === 'CANCELLED' ? extent.to : extent.from })
  }

  /** The events from the next change that the files lack to the last one. */
  get eventsLeft(): number {
    return this.items.reduce(
      (sum, item) => sum + Math.max(0, item.transformation.extent.to - item.rewrittenTo),
      0
    )
  }

  covers(from: number, to: number): boolean {
    return this.items.length > 0 && this.items.some(item => needsCorrections(item, from, to))
  }

  async correct({ firstToken, events }: EventRun): Promise<Buffer[]> {
    const corrected = [...events]
    for (const item of [...this.items]) {
      const to = firstToken + corrected.length
      if (!needsCorrections(item, firstToken, to)) continue
      const { changes, next } = await this.stored.changes(item.transformation, firstToken, to)
      for (const { token, event } of changes) corrected[token - firstToken] = event
      corrected.length = next - firstToken
    }
    return corrected
  }
}

function needsCorrections({ transformation, rewrittenTo }: Unfinished, from: number, to: number): boolean {
  return (
    transformation.state === 'APPLIED' && Math.max(from, rewrittenTo) < Math.min(to, transformation.extent.to)
  )
}
