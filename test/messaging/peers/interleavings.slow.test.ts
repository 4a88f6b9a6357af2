import * as fc from 'fast-check'
import t from 'tap'
import { defaultOptions } from '../fixtures.js'
import { Subscriber } from '../query/fixtures.js'
import { TestCluster } from './cluster.js'
import {
  commands,
  type MessageKindFixture,
  queries,
  type Sent,
  type Worker
} from './interleaving-fixtures.js'

const names = ['a', 'b', 'c'] as const
const node = fc.constantFrom(...names)
const index = fc.nat({ max: 5 })
const ofWorker = (kind: string, weight: number) => ({
  weight,
  arbitrary: fc.record({ kind: fc.constant(kind), index })
})

/** The client and network actions, which may occur in any order. */
const action = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({ kind: fc.constant('connect'), node, count: fc.constantFrom(0, 0, 1, 4) })
  },
  { weight: 8, arbitrary: fc.record({ kind: fc.constant('send'), node }) },
  { weight: 12, arbitrary: fc.record({ kind: fc.constant('arrive'), index: fc.nat(), count: index }) },
  ofWorker('respond', 6),
  ofWorker('permit', 3),
  ofWorker('unsubscribe', 1),
  ofWorker('subscribe', 1),
  ofWorker('leave', 2),
  ofWorker('move', 2),
  ofWorker('moveAndLeave', 3),
  ofWorker('pause', 1),
  ofWorker('unpause', 1),
  ofWorker('abandon', 1),
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('break'), node, other: node }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('pass'), count: fc.constantFrom(250, 5000) }) }
)
interface Action {
  readonly kind: string
  readonly node?: string
  readonly other?: string
  readonly index?: number
  readonly count?: number
}

/** With so few permits, messages are almost always queued between the nodes. */
const permits = { initial: 1, renewal: 1, threshold: 0 }
const narrow = { commandPermits: permits, queryPermits: permits }

/** Runs the script, delivers all messages, and returns a description of the first violation, if any. */
function play(side: MessageKindFixture, script: readonly Action[], isNarrow: boolean): string | undefined {
  const cluster = new TestCluster(names, {
    peers: { ...defaultOptions.peers, ...(isNarrow ? narrow : {}), loadIntervalMs: 1_000_000 }
  })
  if (isNarrow) cluster.network.windowMax = 2
  const workers: Worker[] = []
  const sent: Sent[] = []
  const subscribers: Subscriber[] = []
  const send = (node: string) => {
    sent.push(side.send(cluster, node, `m${sent.length}`, sent.length))
    if (side === queries && sent.length % 4 === 0)
      subscribers.push(subscriberOf(cluster, node, `s${sent.length}`))
  }
  for (const { kind, node = 'a', other = 'a', index = 0, count = 0 } of script) {
    const worker = workers[index]
    if (kind === 'connect') {
      workers.push(side.worker(cluster, node, `client-${workers.length}`, workers.length))
      permit(workers.at(-1), count)
    } else if (kind === 'send') send(node)
    else if (kind === 'arrive') {
      for (let step = 0; step <= count; step++) cluster.network.step(ready => (index + step * 7) % ready)
    } else if (kind === 'respond') respondToNext(worker)
    else if (kind === 'permit') permit(worker, 2)
    else if (kind === 'unsubscribe') worker?.unsubscribe()
    else if (kind === 'subscribe') worker?.subscribe()
    else if (kind === 'pause') worker?.queue.pause()
    else if (kind === 'unpause') worker?.queue.unpause()
    else if (kind === 'leave') worker?.leave()
    else if (kind === 'move') worker?.move()
    else if (kind === 'moveAndLeave') {
      worker?.move()
      worker?.leave()
    } else if (kind === 'abandon' && sent[index] !== undefined) {
      sent[index].isAbandoned = true
      sent[index].abandon()
    } else if (kind === 'break' && node !== other) cluster.network.break(node, other)
    else if (kind === 'pass') cluster.clock.advance(count)
    for (const worker of workers)
      if (worker.used() > worker.granted)
        return 'a handler received more messages than it granted permits for'
  }
  for (const worker of workers) worker.queue.unpause()
  for (let round = 0; round < 30; round++) {
    cluster.network.settle()
    cluster.clock.advance(1000)
    for (const worker of workers) {
      permit(worker, 100)
      while (respondToNext(worker));
    }
  }
  const problem = problemOf(side, workers, sent)
  if (problem !== undefined) return problem
  for (const subscriber of subscribers) subscriber.call.onHalfClose()
  cluster.network.settle()
  for (const worker of workers) worker.leave()
  cluster.network.settle()
  return remainderOf(cluster)
}

function permit(worker: Worker | undefined, count: number): void {
  if (worker === undefined) return
  worker.granted += count
  worker.permit(count)
}

/** Responds to the handler's next message. Returns false if there is none. */
function respondToNext(worker: Worker | undefined): boolean {
  const id = worker?.got()[worker.responded]
  if (worker === undefined || id === undefined) return false
  worker.responded++
  worker.respond(id)
  return true
}

function subscriberOf(cluster: TestCluster, node: string, id: string): Subscriber {
  const subscriber = new Subscriber(cluster.get(node).queries)
  subscriber.permits(100)
  subscriber.subscribe(id)
  subscriber.requestInitialResult(id)
  return subscriber
}

function problemOf(
  side: MessageKindFixture,
  workers: readonly Worker[],
  sent: readonly Sent[]
): string | undefined {
  const delivered = workers.flatMap(worker => worker.got().map(id => `${id} ${worker.component}`))
  if (new Set(delivered).size < delivered.length) return `delivered twice: ${delivered}`
  for (const { id, responses, isOver, isAbandoned } of sent) {
    if (isAbandoned) continue
    const got = responses()
    // A query may receive one response per component.
    if (!isOver() || got.length === 0 || (got.length > 1 && side === commands))
      return `${id} received ${got.length} responses: ${got}`
    for (const one of got)
      if (one !== `${id}: answer to ${id}` && !/^AXONIQ-(4000|4001|5000)$/.test(one))
        return `${id} got ${got}`
    if (got[0]?.endsWith('000') === true && delivered.some(entry => entry.startsWith(`${id} `)))
      return `${id} was delivered, but failed with "no handler"`
  }
  return undefined
}

/** Describes any state that a node has leaked after all clients disconnected. */
function remainderOf(cluster: TestCluster): string | undefined {
  for (const name of names) {
    const node = cluster.get(name)
    const commands = node.commands.context('default')
    const queries = node.queries.context('default')
    const counts = {
      inProgress: node.commands.inProgress + node.queries.inProgress,
      streams: commands.streams.size + queries.streams.size,
      remote: commands.remote.size,
      waiting: commands.awaited.waiting + queries.awaited.waiting,
      registrations: [...commands.registrations(), ...queries.registrations()].length,
      subscriptions: queries.subscriptions.size + queries.subscriptions.entries
    }
    if (Object.values(counts).some(count => count !== 0))
      return `leaked on ${name}: ${JSON.stringify(counts)}`
    // Each of the two other nodes has one observer for commands, and two for queries (handlers and subscription queries).
    if (commands.observers.size !== 2 || queries.observers.size !== 4)
      return `${name} has ${commands.observers.size} command observers and ${queries.observers.size} query observers, expected 2 and 4`
  }
  return undefined
}

for (const [what, side] of Object.entries({ commands, queries })) {
  t.test(
    `${what} are delivered once, within their permits, and completed under any interleaving`,
    async () => {
      fc.assert(
        fc.property(fc.array(action, { minLength: 10, maxLength: 100 }), fc.boolean(), (script, isNarrow) => {
          const problem = play(side, script, isNarrow)
          if (problem !== undefined) throw new Error(problem)
        }),
        { numRuns: Number(process.env.RUNS ?? 150) }
      )
    }
  )
}
