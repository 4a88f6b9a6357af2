import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fromJsonString, toBinary } from '@bufbuild/protobuf'
import { ROLES } from '../../../src/wire/index.js'
import { BytesClient } from '../../support/bytes-client.js'
import { ServerProcess } from '../../support/server-process.js'
import { listRpcs, type ServedRpc } from '../support/reflection.js'
import { ServerMonitor } from '../support/server-monitor.js'
import { type Attacker, LARGE_PAYLOAD_BYTES } from './attack.js'
import { Bystander } from './bystander.js'
import { LargeResponder } from './large-responder.js'
import type { ProbeCommand, Reading } from './probe.js'

export const PACKAGE = '/io.axoniq.axonserver.grpc.'
export const CLASSIC_CONTEXT = 'orders'
export const DCB_CONTEXT = 'tagged'
export const SCRATCH_CONTEXT = 'scratch'
export const tokenOf = (role: Attacker | 'SETUP' | 'BYSTANDER') => `the-token-of-role-${role}`

const CLUSTER_ROLES: readonly string[] = ['ADMIN', 'VIEW_CONFIGURATION']
const LARGE_EVENTS = 4
const base64 = (bytes: number, fill = 'x') => Buffer.alloc(bytes, fill).toString('base64')

export interface FixtureOptions {
  readonly memoryBytesMax: number
  /** Another bundled checkout to attack. */
  readonly checkout?: string | undefined
}

/**
 * A node with access control and two tenants. The attacker owns a classic and a DCB context, with large data and handlers under the names
 * that the example requests use. The bystander works in `default`.
 */
export class Fixture {
  server!: ServerProcess
  monitor!: ServerMonitor
  bystander!: Bystander
  rpcs: readonly ServedRpc[] = []
  #responder: LargeResponder | undefined

  constructor(private readonly options: FixtureOptions) {}

  async start(): Promise<void> {
    const { memoryBytesMax, checkout } = this.options
    const directory = mkdtempSync(join(tmpdir(), 'myelin-cost-'))
    this.server = await ServerProcess.start({
      directory,
      ...(checkout !== undefined && { checkout }),
      env: {
        NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import=${new URL('probe.js', import.meta.url)}`,
        // As `deploy/` starts a node. Otherwise the memory that glibc keeps from earlier floods counts against later ones.
        MALLOC_MMAP_THRESHOLD_: '131072',
        COST_PROBE_SOCKET: join(directory, 'probe')
      },
      properties: {
        'axoniq.axonserver.accesscontrol.enabled': 'true',
        'axoniq.axonserver.accesscontrol.admin-token': tokenOf('SETUP'),
        'axoniq.axonserver.accesscontrol.internal-token': 'the-token-of-the-nodes',
        // The bystander shares its event loop with the attacker, and may acknowledge a ping late.
        'axoniq.axonserver.keep-alive-timeout': '60s',
        'myelin.admission.memory-max': `${memoryBytesMax}`
      }
    })
    this.monitor = new ServerMonitor(this.server)
    await this.#createTenants()
    await this.#storeLargeData()
    await this.reconnectHandlers()
    this.bystander = await Bystander.start(this.server.address, tokenOf('BYSTANDER'))
  }

  async stop(): Promise<void> {
    this.bystander?.stop()
    this.#responder?.close()
    this.monitor.stop()
    await this.server.remove()
  }

  /** Replaces the attacker's handlers, which releases the messages that were queued for them. */
  async reconnectHandlers(): Promise<void> {
    this.#responder?.close()
    this.#responder = await LargeResponder.connect(
      this.#client(CLASSIC_CONTEXT),
      (name, json) => this.encode(PACKAGE + name, json),
      2 * this.options.memoryBytesMax
    )
  }

  async probe(command: ProbeCommand): Promise<Reading> {
    const socket = connect(join(this.server.directory, 'probe'))
    socket.write(`${command}\n`)
    return JSON.parse(await text(socket)) as Reading
  }

  /** Returns the memory that admission control has charged, or 0 for a release without it. */
  async chargedBytes(): Promise<number> {
    const metrics = await this.administer('GET', '/actuator/prometheus')
    return Number(/^myelin_admission_memory_bytes\S* (\S+)/m.exec(metrics)?.[1] ?? 0)
  }

  /** Encodes the request of a method from protobuf's JSON form. */
  encode(path: string, json: string): Buffer {
    const { input } = this.rpcs.find(rpc => rpc.path === path)!.method
    return Buffer.from(toBinary(input, fromJsonString(input, json)))
  }

  async administer(method: string, path: string, body?: object): Promise<string> {
    const response = await fetch(this.server.url + path, {
      method,
      headers: {
        'AxonIQ-Access-Token': tokenOf('SETUP'),
        ...(body && { 'Content-Type': 'application/json' })
      },
      body: body === undefined ? null : JSON.stringify(body)
    })
    if (!response.ok) throw new Error(`${method} ${path} failed: ${response.status} ${await response.text()}`)
    return response.text()
  }

  async #createTenants(): Promise<void> {
    for (const context of [CLASSIC_CONTEXT, DCB_CONTEXT, SCRATCH_CONTEXT])
      await this.administer('POST', '/v1/context', {
        context,
        replicationGroup: 'default',
        dcbContext: context === DCB_CONTEXT
      })
    const create = (
      name: Parameters<typeof tokenOf>[0],
      roles: string[],
      contexts = [CLASSIC_CONTEXT, DCB_CONTEXT]
    ) =>
      this.administer('POST', '/v1/applications', {
        name,
        token: tokenOf(name),
        roles: contexts.map(context => ({ context, roles }))
      })
    await Promise.all([
      ...ROLES.map(role => create(role, [role], CLUSTER_ROLES.includes(role) ? ['_admin'] : undefined)),
      // A cluster role has no effect outside `_admin`.
      create('ANY', ['VIEW_CONFIGURATION']),
      create(
        'ALL',
        ROLES.filter(role => !CLUSTER_ROLES.includes(role))
      ),
      create('BYSTANDER', ['USE_CONTEXT'], ['default'])
    ])
  }

  async #storeLargeData(): Promise<void> {
    const [classic, dcb] = [this.#client(CLASSIC_CONTEXT), this.#client(DCB_CONTEXT)]
    if (this.rpcs.length === 0) this.rpcs = await listRpcs(classic)
    const call = async (name: string, request: object, client = name.includes('.dcb.') ? dcb : classic) => {
      const stream = client.duplex(PACKAGE + name)
      await once(stream.end(this.encode(PACKAGE + name, JSON.stringify(request))).resume(), 'end')
    }
    const data = base64(LARGE_PAYLOAD_BYTES)
    const tag = Array.from({ length: 15 }, (_, i) => ({ key: base64(i + 1), value: base64(60_000) }))
    for (let sequence = 0; sequence < LARGE_EVENTS; sequence++) {
      const event = {
        aggregateIdentifier: 'g',
        aggregateType: 'A',
        aggregateSequenceNumber: sequence,
        payload: { data }
      }
      await call('event.EventStore/AppendEvent', event)
      await call('event.dcb.DcbEventStore/Append', {
        event: [{ event: { identifier: `${sequence}`, name: 'T', payload: data }, tag }]
      })
      if (sequence > 1) continue
      // In a DCB context, a sequence number only has to be above the position of the aggregate's last event.
      await call('event.EventStore/AppendEvent', { ...event, aggregateSequenceNumber: 3 * sequence }, dcb)
      await call('event.EventStore/AppendSnapshot', event)
      await call('event.dcb.DcbSnapshotStore/Add', {
        key: base64(1, 'a'),
        sequence,
        snapshot: { name: 'S', payload: data }
      })
    }
    for (const streamId of ['s', 'orders'])
      await call('streams.PersistentStreamService/CreateStream', {
        streamId,
        initializationProperties: { segments: 16 }
      })
    classic.close()
    dcb.close()
  }

  #client(context: string): BytesClient {
    return new BytesClient(this.server.address, context, { token: tokenOf('ALL') })
  }
}
