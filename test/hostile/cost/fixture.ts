import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import type { Server } from 'node:http'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fromJsonString, toBinary } from '@bufbuild/protobuf'
import { ROLES } from '../../../src/wire/index.js'
import { BytesClient } from '../../support/bytes-client.js'
import { allSettled, ClusterProcesses } from '../../support/cluster-processes.js'
import type { ServerProcess } from '../../support/server-process.js'
import { until } from '../../support/until.js'
import { listRpcs, type ServedRpc } from '../support/reflection.js'
import { ServerMonitor } from '../support/server-monitor.js'
import { type Attacker, LARGE_PAYLOAD_BYTES } from './attack.js'
import { Bystander } from './bystander.js'
import { LargeResponder } from './large-responder.js'
import { activatePlugins, PLUGIN_SECRETS } from './plugin-targets.js'
import type { ProbeCommand, Reading } from './probe.js'

export const PACKAGE = '/io.axoniq.axonserver.grpc.'
export const CLASSIC_CONTEXT = 'orders'
export const DCB_CONTEXT = 'tagged'
export const SCRATCH_CONTEXT = 'scratch'
export const tokenOf = (role: Attacker | 'SETUP' | 'BYSTANDER') => `the-token-of-role-${role}`

const CLUSTER_ROLES: readonly string[] = ['ADMIN', 'VIEW_CONFIGURATION']
const LARGE_EVENTS = 4
/** With their long names, they make the attacker's dashboard state about a megabyte long. */
const CLIENTS = 200
const CONSISTENCY_RULE = {
  'consistency.held.queries': 'held',
  'consistency.held.processor': 'view',
  'consistency.held.timeout': '20s'
}
const base64 = (bytes: number, fill = 'x') => Buffer.alloc(bytes, fill).toString('base64')

export interface FixtureOptions {
  readonly memoryBytesMax: number
  /** Another bundled checkout to attack. */
  readonly checkout?: string | undefined
  /** Attacks the follower of two nodes, with active plugins and many clients in the attacker's context. Both nodes are measured. */
  readonly isCluster?: boolean
}

/**
 * A node with access control and two tenants. The attacker owns a classic and a DCB context, with large data and handlers under the names
 * that the example requests use. The bystander works in `default`.
 */
export class Fixture {
  /** The node that is attacked. */
  server!: ServerProcess
  /** One for each node. */
  readonly monitors: ServerMonitor[] = []
  bystander!: Bystander
  rpcs: readonly ServedRpc[] = []
  #cluster!: ClusterProcesses
  #responder: LargeResponder | undefined
  #receiver: Server | undefined

  constructor(private readonly options: FixtureOptions) {}

  async start(): Promise<void> {
    const { isCluster } = this.options
    await this.#startNode('leader')
    if (isCluster) await allSettled(this.server.url, tokenOf('SETUP'))
    await this.#createTenants()
    await this.#storeLargeData()
    if (isCluster) {
      await this.#startNode('follower')
      await this.#cluster.formed(['leader', 'follower'], ['default', CLASSIC_CONTEXT, DCB_CONTEXT])
      const contexts = await this.#cluster.contexts('follower')
      assert.deepEqual(new Set(contexts.map(({ leader }) => leader)), new Set(['leader']))
      this.#receiver = await activatePlugins(this)
      await until('the webhook has opened its stream', () =>
        this.#resetWebhook().then(
          () => true,
          () => false
        )
      )
    }
    await this.reconnectHandlers()
    this.bystander = await Bystander.start(this.server.address, tokenOf('BYSTANDER'))
  }

  async stop(): Promise<void> {
    this.bystander?.stop()
    this.#responder?.close()
    this.#receiver?.close().closeAllConnections()
    for (const monitor of this.monitors.splice(0)) monitor.stop()
    await this.#cluster.remove()
  }

  async #startNode(name: 'leader' | 'follower'): Promise<void> {
    const { memoryBytesMax, checkout, isCluster = false } = this.options
    if (name === 'leader') this.#cluster = new ClusterProcesses({}, tokenOf('SETUP'))
    const directory = this.#cluster.directory(name)
    mkdirSync(join(directory, 'secrets'))
    for (const [file, secret] of Object.entries(PLUGIN_SECRETS))
      writeFileSync(join(directory, 'secrets', file), secret, { mode: 0o600 })
    const clustered = {
      ...(await this.#cluster.autocluster('leader')),
      'myelin.plugins': '+webhook,+encryption',
      'myelin.raft.leader-balance-interval': '0',
      // The probe's garbage collections stall a node, and an election would then fail the bystander's calls.
      'axoniq.axonserver.replication.min-election-timeout': '10000',
      'axoniq.axonserver.replication.max-election-timeout': '15000'
    }
    this.server = await this.#cluster.start(name, {
      standalone: !isCluster,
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
        'myelin.admission.memory-max': `${memoryBytesMax}`,
        ...(isCluster && clustered)
      }
    })
    this.monitors.push(new ServerMonitor(this.server))
  }

  /** Makes the webhook skip its backlog. */
  async #resetWebhook(): Promise<void> {
    const url = `${this.server.url}/internal/persistent-streams/myelin-webhook/reset?to=head`
    const headers = { 'AxonIQ-Access-Token': tokenOf('ALL'), 'AxonIQ-Context': CLASSIC_CONTEXT }
    const response = await fetch(url, { method: 'POST', headers })
    if (!response.ok) throw new Error(await response.text())
  }

  get hasStuckHandlers(): boolean {
    return this.#responder!.isStuck
  }

  /** Replaces the attacker's handlers and empties its webhook, which releases the messages that were queued for them. */
  async reconnectHandlers(): Promise<void> {
    this.#responder?.close()
    this.#responder = await LargeResponder.connect(
      this.client(CLASSIC_CONTEXT),
      (name, json) => this.encode(PACKAGE + name, json),
      2 * this.options.memoryBytesMax
    )
    if (!this.options.isCluster) return
    await Promise.all([this.#responder.registerClients(CLIENTS), this.#resetWebhook()])
  }

  /** Returns the longest stall and the highest resident memory of any node, and the live memory of all. */
  async probe(command: ProbeCommand): Promise<Reading> {
    const readings = await Promise.all(
      this.monitors.map(async ({ server }) => {
        const socket = connect(join(server.directory, 'probe'))
        socket.write(`${command}\n`)
        return JSON.parse(await text(socket)) as Reading
      })
    )
    return readings.reduce((a, b) => ({
      stallMs: Math.max(a.stallMs, b.stallMs),
      peakResidentBytes: Math.max(a.peakResidentBytes, b.peakResidentBytes),
      liveBytes: a.liveBytes + b.liveBytes
    }))
  }

  /** Returns the memory that admission control has charged on all nodes, or 0 for a release without it. */
  async chargedBytes(): Promise<number> {
    let bytes = 0
    for (const { server } of this.monitors) {
      const metrics = await this.administer('GET', '/actuator/prometheus?diagnostic=true', undefined, server)
      bytes += Number(/^myelin_admission_memory_bytes\S* (\S+)/m.exec(metrics)?.[1] ?? 0)
    }
    return bytes
  }

  /** Encodes the request of a method from protobuf's JSON form. */
  encode(path: string, json: string): Buffer {
    const { input } = this.rpcs.find(rpc => rpc.path === path)!.method
    return Buffer.from(toBinary(input, fromJsonString(input, json)))
  }

  async administer(method: string, path: string, body?: object, server = this.server): Promise<string> {
    const response = await fetch(server.url + path, {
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
        dcbContext: context === DCB_CONTEXT,
        metaData: context === CLASSIC_CONTEXT ? CONSISTENCY_RULE : {}
      })
    await this.administer('PATCH', `/v1/context/${CLASSIC_CONTEXT}`, { 'idempotency.once.commands': 'once' })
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
    const [classic, dcb] = [this.client(CLASSIC_CONTEXT), this.client(DCB_CONTEXT)]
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
      await call('event.EventScheduler/ScheduleEvent', { instant: 8e12, event })
      await call('event.dcb.DcbSnapshotStore/Add', {
        key: base64(1, 'a'),
        sequence,
        snapshot: { name: 'S', payload: data }
      })
    }
    for (const streamId of ['s', 'orders'])
      await call('streams.PersistentStreamService/CreateStream', {
        streamId,
        owner: 'application/READ_EVENTS',
        initializationProperties: { segments: 16 }
      })
    classic.close()
    dcb.close()
  }

  client(context: string, attacker: Attacker = 'ALL'): BytesClient {
    return new BytesClient(this.server.address, context, { token: tokenOf(attacker) })
  }
}
