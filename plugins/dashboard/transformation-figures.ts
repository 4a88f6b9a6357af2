import type { ContextStore } from '../../src/eventstore/index.js'
import { transformationFeature } from '../../src/eventstore/index.js'
import type { NodeFigures } from './node-figures.js'
import type { TransformationRow, Transformations, TransformationWork } from './state.js'

/** What one node knows about the transformations of a context. */
export interface TransformationFigures extends Omit<TransformationWork, 'node'> {
  readonly context: string
  readonly newest: readonly TransformationRow[]
}

const ROWS_MAX = 10

/** Leaves out the contexts that never had a transformation. */
export async function readTransformations(stores: readonly ContextStore[]): Promise<TransformationFigures[]> {
  const figures: TransformationFigures[] = []
  for (const store of stores) {
    const { progress } = store.feature(transformationFeature)
    if (progress.newest === undefined) continue
    const { oldContent, obstacle } = progress
    const newest = await progress.list(ROWS_MAX)
    figures.push({ context: store.name, newest, eventsLeft: progress.eventsLeft, oldContent, obstacle })
  }
  return figures
}

/** The list of the leader, or else of any node, and the work of each node that has answered. */
export function transformationsOf(
  context: string,
  leader: string | null,
  byNode: ReadonlyMap<string, NodeFigures>
): Transformations | undefined {
  const copies = [...byNode]
    .flatMap(([node, { transformations = [] }]) =>
      transformations.filter(each => each.context === context).map(each => ({ ...each, node }))
    )
    .sort((one, other) => (one.node < other.node ? -1 : 1))
  const listing = copies.find(({ node }) => node === leader) ?? copies[0]
  return listing && { newest: listing.newest, work: copies.map(({ newest: _, ...work }) => work) }
}
