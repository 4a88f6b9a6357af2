/**
 * Returns the new owner of each segment. The segment counts of any two clients differ by at most one, and as few segments as possible
 * change owner.
 */
export function assignSegments<Client>(
  owners: readonly (Client | undefined)[],
  clients: readonly Client[]
): (Client | undefined)[] {
  const held = new Map<Client | undefined, number>()
  for (const owner of owners) held.set(owner, (held.get(owner) ?? 0) + 1)
  // The larger shares go to the clients that already hold the most segments.
  const ranked = [...clients].sort((a, b) => (held.get(b) ?? 0) - (held.get(a) ?? 0))
  const quota = new Map<Client | undefined, number>(
    ranked.map((client, rank) => [client, Math.ceil((owners.length - rank) / clients.length)])
  )
  const takes = (client: Client | undefined): boolean => {
    const remaining = quota.get(client) ?? 0
    quota.set(client, remaining - 1)
    return remaining > 0
  }
  return owners.map(owner => (takes(owner) ? owner : undefined)).map(owner => owner ?? ranked.find(takes))
}
