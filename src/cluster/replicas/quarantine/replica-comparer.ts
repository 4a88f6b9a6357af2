import { createHash } from 'node:crypto'
import {
  appendAwareThrottle,
  asDcbEvent,
  type ContextStore,
  findPlaceholderTokens,
  isTagged,
  mergeRanges,
  subtractRanges
} from '../../../eventstore/index.js'
import {
  type IntactRun,
  iterateEvents,
  salvageEvents,
  type TokenRange,
  type TransactionHeader
} from '../../../storage/index.js'
import type { ClusterDeps } from '../../metadata/cluster-deps.js'
import { storesEvents } from '../../metadata/records.js'
import type { CompareRequest, CompareResponse } from '../../rpc/protocol.js'

/** Returns a key that identifies a transaction, even across forked histories. It omits the content, which a transformation may change. */
export function transactionKey(header: TransactionHeader): string {
  return [header.firstToken, header.count, header.logIndex, header.logTerm, header.storedAtMs].join(' ')
}

/** Returns a digest of an event in stored form. It omits the tags, whose order an export does not keep. */
export function eventDigest(bytes: Buffer): string {
  return createHash('sha256')
    .update(isTagged(bytes) ? asDcbEvent(bytes) : bytes)
    .digest('base64')
}

/** Reads this node's replica, and tells the owner of a quarantine entry which of its events the replica has. */
export async function compareWithReplica(
  { node, metadata, eventStore, sequencer }: ClusterDeps,
  request: CompareRequest
): Promise<CompareResponse> {
  if (!metadata().hasHadClusterId(request.cluster)) return { refusal: 'it is not in the same cluster' }
  const record = metadata().find(request.name)
  const members = (record ? metadata().membersOf(record) : [])
    .filter(({ role }) => storesEvents(role))
    .map(member => member.node)
  if (record === undefined || !members.includes(node))
    return { node, members, tokens: [0, 0], held: [], gaps: [], mayBeBehind: false }
  const store = eventStore.find(record)
  if (store === undefined) return { refusal: 'it has no working replica' }
  let mayBeBehind = false
  if (store.state.segments.nextToken < request.to)
    await Promise.resolve(sequencer.readBarrier?.(record.group)).catch(() => {
      mayBeBehind = true
    })
  const { corrupt, ...found } = await findEvents(store, request)
  // Record the corruption, so that it gets repaired from the caller's files. They may be the last intact copy.
  if (corrupt.length > 0) await eventStore.integrity.check(record, corrupt)
  await appendAwareThrottle(store).waitAfterStep()
  return { node, members, ...found, mayBeBehind }
}

/** `corrupt` is the part of `gaps` that the replica does not know about yet. */
async function findEvents({ state: { segments } }: ContextStore, request: CompareRequest) {
  const { source } = segments.integrity
  const summaries = segments.summaries()
  const tokens: TokenRange = [segments.firstToken, segments.nextToken]
  await segments.flush()
  const wanted = new Set(request.transactions)
  const held: TokenRange[] = []
  const unreadable: TokenRange[] = []
  for (const { segment, nextToken } of summaries) {
    const [from, to] = [Math.max(segment, request.from), Math.min(nextToken, request.to)]
    // In another history, no transaction may start at this token.
    if (from >= to || (await source.records(from, 0, 1)).length === 0) continue
    let position = from
    for await (const run of salvageEvents(source, [from, nextToken])) {
      const { firstToken, count, transaction } = run
      if (transaction === undefined) continue
      if (firstToken > position) unreadable.push([position, firstToken])
      position = firstToken + count
      if (wanted.has(transactionKey(transaction))) {
        const placeholders = findPlaceholderTokens(run).map((token): TokenRange => [token, token + 1])
        held.push(...subtractRanges([[firstToken, position]], placeholders))
      } else if (request.digests !== undefined) held.push(...findIdentical(run, request.digests))
      if (position >= to) break
    }
    if (position < to) unreadable.push([position, to])
  }
  const known = [
    ...segments.integrity.corrupt.flatMap(({ ranges }) => ranges),
    ...segments.retention.offloaded.map(({ segment, nextToken }): TokenRange => [segment, nextToken])
  ].filter(([from, to]) => from < request.to && request.from < to)
  return {
    tokens,
    held: subtractRanges(mergeRanges(held), [[0, tokens[0]], ...known]),
    gaps: mergeRanges([...known, ...unreadable]),
    corrupt: subtractRanges(unreadable, known)
  }
}

function findIdentical(
  { firstToken, events }: IntactRun,
  digests: Readonly<Record<number, string>>
): TokenRange[] {
  return [...iterateEvents(events)].flatMap((bytes, i): TokenRange[] => {
    const token = firstToken + i
    return digests[token] === eventDigest(bytes) ? [[token, token + 1]] : []
  })
}
