/** The owner of each segment, so that no client has two more than another, and as few as possible differ from `owners`. */
export function spread<Client>(
  owners: readonly (Client | undefined)[],
  clients: readonly Client[]
): (Client | undefined)[] {
  const held = new Map<Client | undefined, number>()
  for (const owner of owners) held.set(owner, (held.get(owner) ?? 0) + 1)
  // The larger shares go to those who have most already.
  const ranked = [...clients].sort((a, b) => (held.get(b) ?? 0) - (held.get(a) ?? 0))
  const room = new Map<Client | undefined, number>(
    ranked.map((client, rank) => [client, Math.ceil((owners.length - rank) / clients.length)])
  )
  const takes = (client: Client | undefined): boolean => {
    const left = room.get(client) ?? 0
    room.set(client, left - 1)
    return left > 0
  }
  return owners.map(owner => (takes(owner) ? owner : undefined)).map(owner => owner ?? ranked.find(takes))
}
