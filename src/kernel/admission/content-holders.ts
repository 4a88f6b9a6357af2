import { sleep } from '../async/sleep.js'
import type { Clock } from '../clock.js'
import type { Account, ContentHolder, Evictable } from './account.js'
import type { SharedResource } from './shared-resource.js'

/** How long a holder has, in each round, to pass on what it holds. */
const GRACE_MS = 3000
const POLL_MS = 50
/** A call may pass its content on to a second holder in this process: a plugin's subscription, or an HTTP response. */
const ROUNDS = 2

/** The longest time that `flushContent` takes on a node that is not overloaded. */
export const FLUSH_MS_MAX = ROUNDS * GRACE_MS

/**
 * Resolves once the events and snapshots that the context's readers hold now have left this node, or have been discarded. A reader that
 * passes them on within the grace period is not disturbed, however much newer content it holds by then.
 */
export async function flushContent(memory: SharedResource, context: string, clock: Clock): Promise<void> {
  const reservations = [...evictablesOf(memory.node.children.get(context))]
  for (let round = 0; round < ROUNDS; round++) {
    const holders = reservations.flatMap(({ holder }) => holder ?? [])
    await flushHolders(holders, clock)
  }
}

async function flushHolders(holders: readonly ContentHolder[], clock: Clock): Promise<void> {
  let waits = holders.map(holder => ({ holder, steps: holder.whileHolding()[Symbol.iterator]() }))
  // Polls are counted instead of time, so that a pause of this process is not held against the readers.
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    waits = waits.filter(({ steps }) => !steps.next().done)
    if (waits.length === 0 || waitedMs >= GRACE_MS) break
    await sleep(clock, POLL_MS)
  }
  for (const { holder } of waits) holder.discard()
}

function* evictablesOf(account: Account | undefined): Generator<Evictable> {
  yield* account?.evictables ?? []
  for (const child of account?.children.values() ?? []) yield* evictablesOf(child)
}
