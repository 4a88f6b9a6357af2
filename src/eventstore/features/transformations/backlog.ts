import type { EventOverlay, EventRun } from '../../../storage/index.js'
import type { Transformation } from './transformation.js'
import type { TransformationStore } from './transformation-store.js'

/** A transformation that this replica has not finished processing. */
export interface BacklogItem {
  transformation: Transformation
  /** All of the transformation's changes below this token have been written to this replica's segment files. */
  rewrittenTo: number
}

/**
 * The transformations for which this replica still has to rewrite segments or delete keys, oldest first. Until a segment is rewritten,
 * reads fetch its transformed events from the state store. A replica therefore never serves old content, even if it is slow, was offline or
 * has a full disk. Nor does it delay the other replicas.
 */
export class TransformationBacklog implements EventOverlay {
  readonly items: BacklogItem[] = []

  constructor(private readonly stored: TransformationStore) {}

  /** Records the new state of a transformation. */
  update(transformation: Transformation): void {
    const { state, number, extent } = transformation
    const last = this.items.at(-1)
    if (last?.transformation.number === number) last.transformation = transformation
    else if (state !== 'ACTIVE')
      this.items.push({ transformation, rewrittenTo: state === 'CANCELLED' ? extent.to : extent.from })
  }

  /** Size of the token ranges that still have to be rewritten, in events. */
  get eventsLeft(): number {
    return this.items.reduce(
      (sum, item) => sum + Math.max(0, item.transformation.extent.to - item.rewrittenTo),
      0
    )
  }

  mayAffect(from: number, to: number): boolean {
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

function needsCorrections({ transformation, rewrittenTo }: BacklogItem, from: number, to: number): boolean {
  return (
    transformation.state === 'APPLIED' && Math.max(from, rewrittenTo) < Math.min(to, transformation.extent.to)
  )
}
