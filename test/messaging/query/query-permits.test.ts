import t from 'tap'
import { TestCluster } from '../peers/cluster.js'
import { Caller, Handler, queriesWith, queryRequest, Subscriber } from './fixtures.js'

const WINDOW = 6
const REFILL = 3

/** How a client library returns permits; see the table in the README of `src/messaging/query`. */
interface Library {
  /** The messages other than queries for which it returns a permit. */
  readonly counts: RegExp
  readonly returnsQueryOn: 'receipt' | 'response' | 'completion'
  readonly completesCancelled: boolean
}

const LIBRARIES: Record<string, Library> = {
  Java: { counts: /./, returnsQueryOn: 'completion', completesCancelled: true },
  forgetful: { counts: /./, returnsQueryOn: 'completion', completesCancelled: false },
  Rust: { counts: /^$/, returnsQueryOn: 'completion', completesCancelled: true },
  TypeScript: { counts: /^(flow|cancel)/, returnsQueryOn: 'response', completesCancelled: true },
  '.NET': { counts: /./, returnsQueryOn: 'receipt', completesCancelled: false }
}

/** A handler on node `a` that returns permits as a library does, and its callers. */
class Application {
  readonly handler: Handler
  readonly #cluster = new TestCluster(['a', 'b'])
  #read = 0
  #consumed = 0
  #ids = 0

  constructor(
    private readonly library: Library,
    private readonly callerNode: string
  ) {
    this.handler = new Handler(this.#cluster.get('a').queries, { permits: WINDOW })
    this.settle()
  }

  get received(): number {
    return this.handler.queries.length
  }

  ask(streaming: boolean) {
    const [id, caller] = [`q${this.#ids++}`, new Caller()]
    const { queries } = this.#cluster.get(this.callerNode)
    const query = queries.query('default', queryRequest({ id, streaming }), caller)!
    this.settle()
    const cancel = () => {
      query.cancel()
      this.settle()
    }
    return { id, caller, cancel }
  }

  subscribeBriefly(): void {
    const id = `s${this.#ids++}`
    const subscriber = new Subscriber(this.#cluster.get(this.callerNode).queries)
    subscriber.subscribe(id)
    this.settle()
    subscriber.unsubscribe(id)
    this.settle()
  }

  respond(id: string): void {
    this.handler.respond(id)
    if (this.library.returnsQueryOn === 'response') this.#consume()
    this.settle()
  }

  complete(id: string): void {
    this.handler.complete(id)
    if (this.library.returnsQueryOn === 'completion') this.#consume()
    this.settle()
  }

  settle(): void {
    const { counts, returnsQueryOn } = this.library
    for (this.#cluster.network.settle(); this.#read < this.handler.out.written.length;) {
      const entry = this.handler.log[this.#read++]!
      if (entry.startsWith('query') ? returnsQueryOn === 'receipt' : counts.test(entry)) this.#consume()
      this.#cluster.network.settle()
    }
  }

  #consume(): void {
    if (++this.#consumed % REFILL === 0) this.handler.stream.addPermits('handler', REFILL)
  }
}

const times = <T>(count: number, action: () => T) => Array.from({ length: count }, action)

for (const [name, library] of Object.entries(LIBRARIES))
  for (const node of ['a', 'b']) {
    t.test(`a ${name} handler with callers on node ${node} is neither starved nor flooded`, async t => {
      const app = new Application(library, node)
      let asked = 0
      const check = (what: string) => t.equal(app.received, asked, `it gets every query ${what}`)
      for (const streaming of [false, true]) {
        times(2 * WINDOW, () => {
          const { id } = app.ask(streaming)
          asked++
          app.respond(id)
          app.complete(id)
          app.subscribeBriefly()
        })
        check(streaming ? 'that streams' : 'that does not stream')
      }
      times(4, () => {
        const running = times(REFILL, () => app.ask(true))
        asked += REFILL
        for (const { id } of running) app.respond(id)
        for (const { id, cancel } of running) {
          cancel()
          if (library.completesCancelled) app.complete(id)
        }
      })
      check('although streams are cancelled')
      times(2 * WINDOW, () => {
        const { id, cancel } = app.ask(true)
        asked++
        cancel()
        app.respond(id)
        app.complete(id)
      })
      check('although callers give up before it responds')

      if (library.returnsQueryOn === 'receipt') return
      times(4 * WINDOW, () => app.ask(true).cancel())
      const stuck = app.received - asked
      t.ok(stuck >= REFILL && stuck <= WINDOW, `once it is stuck, it gets ${stuck} more`)
    })
  }

t.test(
  'a handler that silently drops cancelled queries, and returns their permits, is not starved',
  async t => {
    const app = new Application(LIBRARIES.Rust!, 'a')
    times(3 * WINDOW, () => {
      app.ask(true).cancel()
      app.handler.stream.addPermits('handler', 1)
    })
    t.equal(app.received, 3 * WINDOW)
  }
)

t.test('endless streams that hold all permits of a Java handler still get flow control', async t => {
  const app = new Application(LIBRARIES.Java!, 'a')
  const streams = times(2 * WINDOW, () => app.ask(true))
  times(24, () => app.respond('q0'))
  streams[1]!.cancel()
  t.same(
    app.handler.log.filter(entry => /^(flow q0|cancel)/.test(entry)),
    ['flow q0 32', 'flow q0 24', 'cancel q1']
  )
})

t.test('a response makes room for a waiting query, without a new grant', async t => {
  const { queries } = queriesWith()
  const handler = new Handler(queries, { permits: 1 })
  for (const id of ['q1', 'q2', 'q3'])
    queries.query('default', queryRequest({ id, streaming: true }), new Caller())
  handler.stream.addPermits('handler', 1)
  t.same(handler.calls, ['query q1'])
  handler.respond('q1')
  t.same(handler.calls, ['query q1', 'query q2'])
  handler.complete('q2')
  t.equal(handler.calls.length, 2, 'but no query is sent without a permit')
})

t.test('a query that does not stream has flow control only for a client that knows it', async t => {
  for (const [version, expected] of [
    ['', []],
    ['4.5', []],
    ['4.6', ['flow q1 32']]
  ] as const) {
    const { queries, clients } = queriesWith()
    clients.connect('default', { clientId: 'handler', componentName: 'answers', tags: new Map(), version })
    const handler = new Handler(queries)
    queries.query('default', queryRequest({ id: 'q1' }), new Caller())
    t.same(handler.log.slice(1), expected)
  }
})
