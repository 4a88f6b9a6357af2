/** A node that a client may be assigned to. */
export interface NodeCandidate {
  readonly name: string
  readonly tags: Readonly<Record<string, string>>
  /** Number of clients of the context that are connected to the node. */
  clients: number
  /** How many of the node's `clients` belong to the same component as the client that is being assigned. */
  readonly sameComponent: number
}

export interface TaggedClient {
  readonly tags: ReadonlyMap<string, string>
}

/**
 * Returns the best node for a client, or undefined if there are no candidates. Ranks nodes by most matching tags, then fewest clients, then
 * most instances of the same component. A remaining tie goes to `current`, because the client is already connected there.
 */
export function chooseNode<C extends NodeCandidate>(
  client: TaggedClient,
  candidates: readonly C[],
  current: string
): C | undefined {
  return [...candidates].sort(
    (one, other) =>
      countMatchingTags(client, other) - countMatchingTags(client, one) ||
      one.clients - other.clients ||
      other.sameComponent - one.sameComponent ||
      Number(other.name === current) - Number(one.name === current)
  )[0]
}

/** Counts the client's tags that the node also has, with the same value. */
export function countMatchingTags({ tags }: TaggedClient, candidate: Pick<NodeCandidate, 'tags'>): number {
  let count = 0
  for (const [name, value] of tags) if (candidate.tags[name] === value) count++
  return count
}
