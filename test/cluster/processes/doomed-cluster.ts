import type { Test } from 'tap'
import { SeededRandom } from '../../../src/storage/testing.js'
import { BytesClient } from '../../support/bytes-client.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { appendRequest } from '../../support/dcb-messages.js'
import { EventClient } from '../../support/event-client.js'
import { Manual } from '../../support/manual.js'
import { StreamClient, streamProperties } from '../../support/stream-client.js'
import { until } from '../../support/until.js'
import { EventCalls } from './event-calls.js'
import { History } from './history.js'
import { HistoryClients } from './history-clients.js'

export const LOST = ['node-2', 'node-3']
export const CLIENT_TOKEN = 'the-token-of-the-clients'
const ADMIN_TOKEN = 'the-token-of-the-operators'
const NAMES = ['node-1', ...LOST]
const ACCESS = 'axoniq.axonserver.accesscontrol'
const STREAM_POSITION = 5
const DCB_APPEND = '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Append'

/**
 * Three nodes with access control, of which only node-1 will survive. Clients record a history in `default`, and `seats` is a DCB context.
 */
export class DoomedCluster {
  readonly nodes = new ClusterProcesses(
    {
      [`${ACCESS}.enabled`]: 'true',
      [`${ACCESS}.internal-token`]: 'the-common-token-of-all-nodes',
      [`${ACCESS}.token`]: CLIENT_TOKEN,
      [`${ACCESS}.admin-token`]: ADMIN_TOKEN,
      'axoniq.axonserver.event.segment-size': '16KB'
    },
    ADMIN_TOKEN
  )
  readonly manual: Manual
  readonly #history = new History()
  readonly #called = NAMES.map(name => ({
    name,
    isOpen: true,
    grpcAddress: '',
    entry: { token: CLIENT_TOKEN }
  }))
  readonly #clients = new HistoryClients({
    processes: { nodes: this.#called, core: this.#called },
    history: this.#history,
    random: new SeededRandom(1),
    pauseMs: 150
  })
  #seats = 0

  constructor(
    private readonly t: Test,
    ...sections: string[]
  ) {
    t.teardown(() => Promise.all([this.#clients.stop(), this.nodes.remove()]))
    const guides = sections.map(section => `recover-from-quorum-loss.md#${section}`)
    this.manual = new Manual(guides, {
      urlOf: name => this.nodes.server(name).url,
      localise: async command =>
        `${command.replace('-h node-1', `-h localhost -p ${(await this.nodes.ports('node-1')).internal}`)} -t ${ADMIN_TOKEN}`
    })
  }

  /** Forms the cluster, with the doomed nodes as members of these contexts, and starts the load. */
  async form(...contexts: string[]): Promise<void> {
    await this.nodes.form(NAMES, contexts, { 'axoniq.axonserver.autocluster.dcb': 'seats' })
    for (const node of this.#called) node.grpcAddress = this.nodes.server(node.name).address
    this.#clients.start()
    await this.storesEvents()
    for (const name of LOST) await this.#eventsOf(name)
    await this.#readStream()
  }

  /** Kills the doomed nodes one at a time, with appends in between. node-1 then has every acknowledged event, so none may be lost. */
  async loseQuorum(): Promise<void> {
    await this.nodes.kill('node-3')
    await this.storesEvents()
    await this.nodes.kill('node-2')
    for (const node of this.#called) node.isOpen = node.name === 'node-1'
    await until('no context has a leader', async () =>
      (await this.nodes.contexts('node-1')).slice(1).every(({ leader }) => leader === null)
    )
  }

  run(...args: string[]) {
    return this.nodes.run('node-1', ...args, '-t', ADMIN_TOKEN)
  }

  async get(path: string): Promise<string> {
    const headers = { 'AxonIQ-Access-Token': ADMIN_TOKEN }
    return (await fetch(this.nodes.server('node-1').url + path, { headers })).text()
  }

  /** Waits until both contexts have acknowledged appends that started after this call. */
  async storesEvents(): Promise<void> {
    for (let i = 0; i < 20; i++) {
      const before = this.#clients.lastOkMs
      await until('an append is acknowledged', () => this.#clients.lastOkMs > before)
    }
    await this.#claim(this.#seats++)
  }

  /** Waits until `default` has three primaries again, and checks the history against each node's events. */
  async check(): Promise<void> {
    await this.nodes.formed(NAMES, ['default'])
    for (const node of this.#called) node.isOpen = true
    await this.storesEvents()
    await this.#clients.stop()
    for (const name of NAMES) {
      const log = await this.#eventsOf(name)
      this.t.doesNotThrow(
        () => this.#history.check(log),
        `the ${log.length} events on ${name} match the history`
      )
    }
    for (let seat = 0; seat < this.#seats; seat++) this.t.equal(await this.#claim(seat), 'taken')
    this.t.equal(
      await this.#readStream(),
      STREAM_POSITION + 1,
      'the persistent stream resumes at its stored position'
    )
    this.t.same(this.manual.remaining, [], 'every command was run')
  }

  async #eventsOf(name: string) {
    const calls = new EventCalls(this.nodes.server(name).address, { token: CLIENT_TOKEN })
    this.t.teardown(() => calls.close())
    let count = 0
    await until(`${name} responds`, async () => {
      count = 1 + (await calls.lastToken(10_000).catch(() => -1))
      return count > 0
    })
    return calls.stream(0, count, 60_000, true)
  }

  /** Opens a persistent stream, acknowledges `STREAM_POSITION`, and returns the first token received. */
  async #readStream(): Promise<number | undefined> {
    const client = new BytesClient(this.nodes.server('node-1').address, 'default', { token: CLIENT_TOKEN })
    let call: ReturnType<BytesClient['duplex']> | undefined
    let stream: StreamClient | undefined
    await until('the stream has stored its position', async () => {
      if (stream === undefined || stream.outcome !== undefined)
        stream = StreamClient.over({ duplex: path => (call = client.duplex(path)) }).open(
          'projection',
          streamProperties()
        )
      stream.releaseClosed()
      if (!stream.tokens.includes(STREAM_POSITION + 1)) return false
      stream.acknowledge(0, STREAM_POSITION)
      return (await this.get('/internal/persistent-streams')).includes(`"position":${STREAM_POSITION}`)
    }).finally(() => {
      call?.cancel()
      client.close()
    })
    return stream!.tokens[0]
  }

  async #claim(seat: number): Promise<string | undefined> {
    const client = new EventClient(this.nodes.server('node-1').address, 'seats', CLIENT_TOKEN)
    const tags = [`seat=${seat}`]
    const request = appendRequest([{ id: `${seat}`, name: 'Taken', tags, payloadBytes: 10_000 }], {
      from: 0,
      criteria: [{ tags }]
    })
    let outcome: string | undefined
    await until(`the claim for seat ${seat} has a definite outcome`, async () => {
      outcome = await client.unary(DCB_APPEND, request).then(
        () => 'claimed',
        ({ message }: Error) => (/consistency/i.test(message) ? 'taken' : undefined)
      )
      return outcome !== undefined
    }).finally(() => client.close())
    return outcome
  }
}
