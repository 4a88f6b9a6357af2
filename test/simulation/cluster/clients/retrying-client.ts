import { isConflict, type KeyedAppendResult, receiptFeature } from '../../../../src/eventstore/index.js'
import type { SeededRandom } from '../../../../src/storage/testing.js'
import { ServerError } from '../../../../src/wire/index.js'
import { pick } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { EventRecord, History } from '../oracle/history.js'
import { append, isRejection } from './entity-client.js'
import { type Replica, route } from './routing.js'

const INVARIANT = 'one transaction per key'
const AUTOMATIC_LIFETIME_MS = 3000

interface Request {
  readonly history: History
  readonly epoch: number
  readonly key: string
  readonly kind: 'explicit' | 'automatic' | 'command'
  readonly expiresAtMs: number
  /** Whether all attempts create the same entity. Otherwise nothing but the receipt keeps them from being stored. */
  readonly conflictsWithItself: boolean
  readonly attempts: EventRecord[]
  /** The token that a response has reported. */
  token?: number
}

/** Sends each request several times, both at once and much later. Every attempt has an event of its own, so the ledger tells them apart. */
export class RetryingClient {
  readonly #requests: Request[] = []

  constructor(
    private readonly world: ClusterWorld,
    private readonly random: SeededRandom
  ) {}

  async work(context: string): Promise<void> {
    const { world, random } = this
    const history = route(world, random, context, 'leader')?.history
    if (history === undefined || world.isForked) return
    const kind = pick(random, ['explicit', 'automatic', 'command'] as const)
    const expiresAtMs = kind === 'automatic' ? Math.floor(world.wallMs) + AUTOMATIC_LIFETIME_MS : 0
    const request = {
      history,
      epoch: history.epoch,
      key: world.randomId(),
      kind,
      expiresAtMs,
      conflictsWithItself: random.chance(0.3),
      attempts: []
    }
    this.#requests.push(request)
    await Promise.all([request, request, pick(random, this.#requests)].map(each => this.#attempt(each)))
  }

  async #attempt(request: Request): Promise<void> {
    const { world } = this
    const { history, key, attempts } = request
    // Quorum-loss recovery and rollbacks lose receipts together with their events.
    const isCurrent = () =>
      history.epoch === request.epoch && !world.isForked && !attempts.some(event => event.isDestroyed)
    const leader = route(world, this.random, history.name, 'leader')
    if (leader?.history !== history || !isCurrent()) return
    const event = world.ledger.newEvent(history, request.conflictsWithItself ? key : world.randomId(), 0)
    attempts.push(event)
    const result = await world.request(leader.server, async () => {
      const { firstToken, isRepeat } = await send(leader, request, event)
      if (isRepeat) event.refuse('it is a repeat')
      else {
        world.ledger.acknowledgedBy(leader.server.name, leader.server.metadata)
        history.stored(event, firstToken)
      }
      return firstToken
    })
    world.hash.add(event.id, Number(result.isOk))
    if (!result.isOk && isRejection(result.error)) event.refuse(result.error)
    if (!isCurrent()) return
    if (result.isOk) return checkStored(request, result.value)
    const { error } = result
    const hasConflict = isConflict(error) || (error instanceof ServerError && error.code === 'AXONIQ-2000')
    demand(
      !hasConflict || request.kind === 'automatic',
      INVARIANT,
      () => `${event} conflicts with another attempt: ${error}`
    )
  }
}

function checkStored(request: Request, token: number): void {
  const { history, attempts, key } = request
  request.token ??= token
  demand(
    request.token === token,
    INVARIANT,
    () => `request ${key} is at the tokens ${request.token} and ${token}`
  )
  const stored = attempts.filter(({ outcome }) => outcome === 'acknowledged')
  demand(stored.length <= 1, INVARIANT, () => `request ${key} has stored ${stored.join(' and ')}`)
  const found = history.at(token)
  demand(
    found === undefined || attempts.includes(found),
    INVARIANT,
    () => `the receipt of ${key} refers to ${found}`
  )
}

async function send(
  leader: Replica,
  { kind, key, expiresAtMs }: Request,
  event: EventRecord
): Promise<Omit<KeyedAppendResult, 'count'>> {
  const receipts = leader.store.feature(receiptFeature)
  // Some receipts have no owner, as if access control had been turned off for a while.
  const owner = key.charCodeAt(key.length - 1) % 3
  const [status] =
    kind === 'command'
      ? await receipts.lookUp([{ scope: '', key, id: key, payload: '', ancestors: [], owner }])
      : []
  if (status?.is === 'applied') return { firstToken: status.firstToken, isRepeat: true }
  if (status?.is === 'refused') throw new ServerError(status.code, status.message)
  const identity = {
    caller: '',
    owner,
    key: status ? '' : key,
    mark: status?.mark,
    expiresAtMs,
    fingerprint: 0
  }
  return receipts.append(identity, propose => append(leader, [event], leader.store.firstToken(), { propose }))
}
