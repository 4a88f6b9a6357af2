import { setImmediate } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import type { DescField, DescMethod } from '@bufbuild/protobuf'
import { requestBytesMaxOf } from '../../../plugins/grpc/method-table.js'
import { wrapMessage } from '../../../src/wire/index.js'
import { GRPC_CASES, pathOf } from '../../compat/least-role/grpc-cases.js'
import {
  endStream,
  frame,
  frameBytesMax,
  frameTypes,
  grpcHeaders,
  grpcMessage,
  RawConnection
} from '../support/raw-connection.js'
import type { ServedRpc } from '../support/reflection.js'
import {
  type Attack,
  type Attacker,
  type FloodSize,
  LARGE_PAYLOAD_BYTES,
  type Launched,
  MIB,
  type Target,
  waitAtMost
} from './attack.js'
import { CLASSIC_CONTEXT, DCB_CONTEXT, type Fixture, PACKAGE, tokenOf } from './fixture.js'
import { largeTransactions } from './large-transactions.js'
import {
  denseVariants,
  excessFieldVariants,
  messageVariants,
  nameOf,
  padded,
  textPaths,
  withText
} from './protobuf-variants.js'

const PROCESSOR = `{"processorName":"view","tokenStoreIdentifier":"store","contextName":"${CLASSIC_CONTEXT}"}`
/** Examples that can be repeated, or that cost more than those of the least-role test. */
const EXAMPLES: Readonly<Record<string, string>> = {
  'admin.AuthenticationService/AuthenticateToken': `{"token":"${tokenOf('ANY')}"}`,
  'event.EventStore/AppendEvent': '{"messageIdentifier":"1","payload":{}}',
  // A flood replaces the # with the number of the call, so that each stores a receipt.
  'myelin.Receipts/Append': '{"key":"########","eventsMayDiffer":true,"event":{"payload":{}}}',
  'event.EventStore/ListAggregateEvents': '{"aggregateId":"g","allowSnapshots":true}',
  'event.EventStore/ListAggregateSnapshots': '{"aggregateId":"g","maxSequence":99,"maxResults":99}',
  'event.EventStore/ListEvents': '{"numberOfPermits":1000}',
  'event.EventStore/QueryEvents': '{"query":"select(payloadData)","numberOfPermits":1000}',
  'myelin.Erasure/ListCopies': '{"withSnapshots":true}',
  'myelin.Schedules/SetMode': '{}',
  'grpc.reflection.v1.ServerReflection/ServerReflectionInfo': '{"fileByFilename":"admin.proto"}'
}
/** Second examples, which take another path through the node. */
const VARIANTS: Readonly<Record<string, { name: string; context: string; json: string }>> = {
  'myelin.Receipts/Append': {
    name: 'on DCB',
    context: DCB_CONTEXT,
    json: '{"key":"########","taggedEvent":{"event":{"name":"T"}}}'
  },
  'myelin.EventExport/Read': {
    name: 'on DCB',
    context: DCB_CONTEXT,
    json: '{"toToken":1000,"withTags":true}'
  },
  'myelin.Erasure/ListCopies': { name: 'on DCB', context: DCB_CONTEXT, json: '{"withDcbSnapshots":true}' },
  'command.CommandService/Dispatch': {
    name: 'with a rule',
    context: CLASSIC_CONTEXT,
    json: '{"messageIdentifier":"1","name":"once"}'
  }
}
/** The node would reject most calls of a flood as duplicates if they had the same value in these fields. */
const ID_FIELD = /^(message_identifier|subscription_identifier|client_id)$/
const FLOOD_CONNECTIONS = 4
const RESPONSE_TIMEOUT_MS = 30_000
/** How long to wait for the end of a response stream, which may be endless. */
const STREAM_TIMEOUT_MS = 100
const WINDOW_BYTES_MAX = 2 ** 31 - 1
/** Stream windows for clients that stop reading in the middle of a response. */
const PARTIAL_WINDOW_BYTES = {
  // A message that has been sent is no longer charged, so the stream must not hold it while it waits to read the next one.
  'partly read calls': LARGE_PAYLOAD_BYTES + MIB,
  // The last few bytes of a message keep all of it in memory.
  'almost read calls': LARGE_PAYLOAD_BYTES
}

/** The start of a message of 8 MiB, with fields that a node may want to keep for its error response. */
const OVERSIZE_START = Buffer.concat([
  Buffer.of(0, 0, 0x80, 0, 0),
  ...Array.from({ length: 15 }, (_, i) => wrapMessage(i + 1, Buffer.alloc(4096, 'a')))
])

/** Returns the number of calls or messages in a flood. */
type Count = (size: FloodSize) => number

const cases = GRPC_CASES.trim()
  .split('\n')
  .map(line => line.split(' '))

/**
 * Returns a target for each method that the node serves. Roles and examples come from the least-role test, and so does the order, in which
 * deletions follow reads. A method without a case there gets an empty example.
 */
export function grpcTargets(fixture: Fixture): Target[] {
  const indexOf = ({ path }: ServedRpc) => cases.findIndex(([, name]) => pathOf(name!) === path)
  return [...fixture.rpcs]
    .sort((a, b) => indexOf(a) - indexOf(b))
    .flatMap(rpc => {
      const name = rpc.path.replace(PACKAGE, '').replace(/^\//, '')
      const [roles = 'ALL', , json = '{}'] = cases[indexOf(rpc)] ?? []
      const example = fixture.encode(
        rpc.path,
        EXAMPLES[name] ?? json.replace('PROCESSOR', PROCESSOR).replace('$head', '0')
      )
      // The fixture has no application for a combination of roles.
      const role = roles.includes('+') ? 'ALL' : (roles.split('|')[0] as Attacker)
      const target = (name: string, context: string) =>
        new GrpcTarget(name, role, context, rpc, example, fixture)
      const own = target(name, /\.dcb\.|Dcb|States|PersonalData/.test(name) ? DCB_CONTEXT : CLASSIC_CONTEXT)
      const variant = VARIANTS[name]
      if (variant !== undefined) {
        const request = fixture.encode(rpc.path, variant.json)
        return [own, new GrpcTarget(`${name} ${variant.name}`, role, variant.context, rpc, request, fixture)]
      }
      // A DCB context serves these methods too, but through its tag index.
      return name.startsWith('event.EventStore/') ? [own, target(`${name} on DCB`, DCB_CONTEXT)] : own
    })
}

/** Returns targets whose requests wait for an event processor that never catches up. */
export function heldQueryTargets(fixture: Fixture): Target[] {
  return Object.entries({
    Query: '{"messageIdentifier":"1","query":"held"}',
    Subscription:
      '{"subscribe":{"subscriptionIdentifier":"1","numberOfPermits":1000000,"queryRequest":{"query":"held"}}}'
  }).map(([method, json]) => {
    const name = `query.QueryService/${method}`
    const rpc = fixture.rpcs.find(({ path }) => path === PACKAGE + name)!
    return new GrpcTarget(
      `${name} with a rule`,
      'DISPATCH_QUERY',
      CLASSIC_CONTEXT,
      rpc,
      fixture.encode(rpc.path, json),
      fixture
    )
  })
}

class GrpcTarget implements Target {
  readonly example: Attack
  readonly attacks: Attack[]
  readonly #method: DescMethod

  constructor(
    readonly name: string,
    readonly attacker: Attacker,
    private readonly context: string,
    private readonly rpc: ServedRpc,
    private readonly request: Buffer,
    private readonly fixture: Fixture
  ) {
    this.#method = rpc.method
    this.example = { name: 'the example', kind: 'cheap', launch: () => this.#call([request]) }
    const requests = [...messageVariants(rpc.method.input, request)].map(
      ({ name, isCheap, field, build }): Attack => ({
        name,
        kind: isCheap ? 'cheap' : 'request',
        launch: () => this.#call([...this.#openingFor(field), build()])
      })
    )
    this.attacks = [
      ...requests,
      ...this.#excessFields(),
      ...this.#transactions(),
      ...this.#callFloods(),
      ...this.#sparseFloods(),
      ...this.#messageFloods(),
      ...this.#connectionFloods()
    ]
  }

  /** Unlike a measured stall, the outcome of these attacks does not depend on the speed of the machine. */
  *#excessFields(): Generator<Attack> {
    const hasSmallRequests = requestBytesMaxOf(this.rpc) !== undefined || this.name.startsWith('grpc.health.')
    if (hasSmallRequests) return
    for (const { name, field, build } of excessFieldVariants(this.#method.input, this.request))
      yield {
        name,
        kind: 'cheap',
        forbidden: { outcome: 'malformed', meaning: 'the request was read before it was validated' },
        launch: () => this.#call([...this.#openingFor(field), build()])
      }
  }

  *#transactions(): Generator<Attack> {
    for (const { name, build } of largeTransactions(this.name)) {
      yield { name, kind: 'request', launch: () => this.#call(build()) }
      yield {
        name: `unread calls with the ${name}`,
        kind: 'flood',
        launch: size => {
          const body = Buffer.concat(build().map(grpcMessage))
          return this.#floodCalls(size, size.bytes / body.length, () => body)
        }
      }
    }
  }

  /** The example opens a stream, so it must precede a message of any other kind. */
  #openingFor(field: DescField | undefined): Buffer[] {
    const isOtherKind = field?.oneof !== undefined && field.number !== this.request[0]! >> 3
    return isOtherKind && this.#method.methodKind === 'bidi_streaming' ? [this.request] : []
  }

  *#callFloods(): Generator<Attack> {
    const large = ({ bytes }: FloodSize) => bytes / MIB
    const flood = (name: string, count: Count, encode: (request: Buffer) => Buffer): Attack => ({
      name,
      kind: 'flood',
      launchOne: () => this.#send(encode(this.#withDistinctIds(this.request)(0))),
      launch: size => this.#floodCalls(size, count(size), encode)
    })
    yield flood('unread calls', ({ calls }) => calls, grpcMessage)
    yield flood('unread padded calls', large, request => grpcMessage(padded(request, MIB)))
    let compressed: Buffer | undefined
    yield flood('unread compressed calls', large, () => {
      compressed ??= grpcMessage(gzipSync(padded(this.request, 3 * MIB))).fill(1, 0, 1)
      return compressed
    })
    for (const { name, field, build } of denseVariants(this.#method.input, this.request)) {
      if (this.#openingFor(field).length > 0) continue
      yield {
        name: `unread calls with ${name}`,
        kind: 'flood',
        launchOne: () => this.#call([build()]),
        launch: size => this.#floodCalls(size, size.calls / 4, grpcMessage, { request: build() })
      }
    }
    if (this.#method.methodKind === 'unary' || this.#method.methodKind === 'client_streaming') return
    if (this.#method.methodKind === 'bidi_streaming') {
      yield flood(
        'incomplete oversize messages',
        ({ bytes }) => bytes / OVERSIZE_START.length,
        () => OVERSIZE_START
      )
      yield flood(
        'messages with a trailing byte',
        ({ calls }) => calls,
        request => Buffer.concat([grpcMessage(padded(request, 2 * frameBytesMax - 1024)), Buffer.of(0)])
      )
    }
    for (const [name, windowBytes] of Object.entries(PARTIAL_WINDOW_BYTES))
      yield {
        name,
        kind: 'flood',
        launch: size => this.#floodCalls(size, large(size), grpcMessage, { windowBytes })
      }
  }

  /** Surrounds each frame with filler. A node that retains a view of the frame then retains a whole read buffer. */
  *#sparseFloods(): Generator<Attack> {
    const flood = (name: string, encode: (request: Buffer) => Buffer, flags: number): Attack => ({
      name,
      kind: 'flood',
      launch: async size => {
        const client = await this.#connect(FLOOD_CONNECTIONS, 0)
        const create = this.#withDistinctIds(this.request)
        await this.#repeat(size, FLOOD_CONNECTIONS, size.calls / 2, (connection, index) =>
          client.connections[connection]!.writeSparse(
            client.open(connection).id,
            encode(create(index)),
            flags
          )
        )
        return client
      }
    })
    yield flood(
      'unread sparse calls',
      grpcMessage,
      this.#method.methodKind === 'bidi_streaming' ? 0 : endStream
    )
    // Only the transport sees an incomplete message, so there is no need to attack every method.
    if (this.#method.methodKind === 'client_streaming')
      yield flood(
        'incomplete sparse calls',
        request => grpcMessage(padded(request, frameBytesMax)).subarray(0, frameBytesMax),
        0
      )
  }

  /** Opens many connections, and then fills all of them with tiny messages at once. This attacks the transport, so one method is enough. */
  *#connectionFloods(): Generator<Attack> {
    if (this.name !== 'command.CommandService/OpenStream') return
    const responses = Buffer.concat(Array(140).fill(grpcMessage(wrapMessage(4, Buffer.alloc(0)))))
    const input = Buffer.concat(Array(64).fill(frame(frameTypes.data, 0, 1, responses)))
    yield {
      name: 'simultaneous input on many connections',
      kind: 'flood',
      launch: async ({ calls }) => {
        const client = await this.#connect(Math.ceil(calls / 16), 0)
        for (const index of client.connections.keys()) client.open(index)
        await this.fixture.probe('idle')
        for (const connection of client.connections) connection.send(input)
        return client
      }
    }
  }

  /** Leaves out the other kind of event in a keyed append, because a call with both kinds is refused before it costs anything. */
  #textPaths() {
    const other =
      this.name.startsWith('myelin.Receipts/') && (this.context === DCB_CONTEXT ? 'event' : 'tagged_event')
    return textPaths(this.#method.input).filter(([field]) => field!.name !== other)
  }

  /** Returns a function that creates the request of the call with a given number. */
  #withDistinctIds(request: Buffer): (index: number) => Buffer {
    const ids = this.#textPaths().filter(
      path => ID_FIELD.test(path.at(-1)!.name) && this.#openingFor(path[0]).length === 0
    )
    return numbered(ids.reduce((message, path) => withText(message, path, '########'), request))
  }

  /** Floods one stream with each kind of message, with distinct values in all text fields. */
  *#messageFloods(): Generator<Attack> {
    const { input, methodKind } = this.#method
    if (methodKind === 'unary' || methodKind === 'server_streaming') return
    for (const kind of input.oneofs[0]?.fields ?? [undefined]) {
      // An append may have only one condition.
      const paths = this.#textPaths().filter(
        ([field]) => field!.name !== 'condition' && (field!.oneof === undefined || field === kind)
      )
      const name = kind === undefined ? 'messages' : `${nameOf([kind])} messages`
      const distinct = (length: number) => {
        const marker = '########'.padEnd(length, 'x')
        return numbered(paths.reduce((message, path) => withText(message, path, marker), this.request))
      }
      const flood = (name: string, count: Count, create: () => (index: number) => Buffer): Attack => ({
        name,
        kind: 'flood',
        launch: size => this.#floodStream(size, count(size), create())
      })
      yield flood(
        `many ${name}`,
        ({ calls }) => 10 * calls,
        () => distinct(0)
      )
      yield flood(
        `many long ${name}`,
        ({ calls }) => 10 * calls,
        () => distinct(1000)
      )
      yield flood(
        `many padded ${name}`,
        ({ bytes }) => bytes / (MIB / 4),
        () => {
          const create = distinct(0)
          return index => padded(create(index), MIB / 4)
        }
      )
    }
  }

  #call(messages: readonly Buffer[]): Promise<Launched> {
    return this.#send(Buffer.concat(messages.map(grpcMessage)))
  }

  /** Makes one call with these bytes, and waits for its outcome. */
  async #send(body: Buffer): Promise<Launched> {
    const client = await this.#connect(1, WINDOW_BYTES_MAX)
    const { methodKind } = this.#method
    const { sent, ended } = client.call(0, body, methodKind !== 'bidi_streaming')
    await waitAtMost(RESPONSE_TIMEOUT_MS, sent)
    const hasOneResponse = methodKind === 'unary' || methodKind === 'client_streaming'
    await waitAtMost(hasOneResponse ? RESPONSE_TIMEOUT_MS : STREAM_TIMEOUT_MS, ended)
    return client
  }

  async #floodCalls(
    size: FloodSize,
    count: number,
    encode: (request: Buffer) => Buffer,
    { request = this.request, windowBytes = 0 } = {}
  ): Promise<Launched> {
    const client = await this.#connect(FLOOD_CONNECTIONS, windowBytes)
    const { methodKind } = this.#method
    const create = this.#withDistinctIds(request)
    await this.#repeat(size, FLOOD_CONNECTIONS, count, (connection, index) => {
      return client.call(connection, encode(create(index)), methodKind !== 'bidi_streaming').sent
    })
    return client
  }

  async #floodStream(size: FloodSize, count: number, create: (index: number) => Buffer): Promise<Launched> {
    const client = await this.#connect(1, 0)
    const { id, sent } = client.call(0, grpcMessage(this.request), false)
    await sent
    const batch = Math.ceil((64 * 1024) / (create(0).length + 5))
    const batches = Math.min(count / batch, size.bytes / (64 * 1024))
    let writing: Promise<unknown> = sent
    await this.#repeat(size, 1, batches, async (_, index) => {
      if (client.outcomes.size > 0) return
      const messages = Array.from({ length: batch }, (_, i) => grpcMessage(create(index * batch + i)))
      writing = client.connections[0]!.writeAll(id, Buffer.concat(messages))
      await writing
    })
    // The time may have run out in the middle of a message.
    if (this.#method.methodKind === 'client_streaming')
      void writing.then(() => client.connections[0]!.end(id))
    return client
  }

  /** Runs `send` up to `count` times in `loops` concurrent loops, for at most the duration of a flood. */
  async #repeat(
    { durationMs }: FloodSize,
    loops: number,
    count: number,
    send: (loop: number, index: number) => Promise<void>
  ): Promise<void> {
    let next = 0
    const loop = async (_: unknown, number: number) => {
      while (next < count) {
        await send(number, next++)
        if (next % 256 === 0) await setImmediate()
      }
    }
    await waitAtMost(durationMs, Promise.all(Array.from({ length: loops }, loop)))
    next = count
  }

  async #connect(connections: number, windowBytes: number): Promise<Client> {
    const client = new Client(this.fixture.server.grpcPort, connections, windowBytes, this.rpc.path, {
      ...grpcHeaders,
      'grpc-encoding': 'gzip',
      'axoniq-access-token': tokenOf(this.attacker),
      'axoniq-context': this.context
    })
    await Promise.all(client.connections.map(({ ready }) => ready))
    return client
  }
}

/** Returns a function that copies a message, and overwrites each `########` in it with a number. */
function numbered(template: Buffer): (index: number) => Buffer {
  const offsets = [...template.toString('latin1').matchAll(/#{8}(?!#)/g)].map(({ index }) => index)
  return index => {
    const message = Buffer.from(template)
    for (const offset of offsets) message.write(`${index}`, offset, 'latin1')
    return message
  }
}

/** The connections of one attack. */
class Client implements Launched {
  readonly outcomes = new Set<string>()
  readonly connections: RawConnection[]

  constructor(
    port: number,
    count: number,
    streamWindowBytes: number,
    private readonly path: string,
    private readonly headers: Readonly<Record<string, string>>
  ) {
    // A reader opens its windows once, instead of replenishing them.
    const options = { isReading: false, streamWindowBytes }
    this.connections = Array.from({ length: count }, () => new RawConnection(port, options))
    const increment = Buffer.alloc(4)
    increment.writeUInt32BE(WINDOW_BYTES_MAX - 65_535)
    for (const connection of this.connections)
      connection.send(frame(frameTypes.windowUpdate, 0, 0, increment))
  }

  open(index: number) {
    let id = 0
    const ended = new Promise(resolve => {
      id = this.connections[index]!.call(this.path, this.headers, trailers =>
        resolve(this.outcomes.add(outcomeOf(trailers)))
      )
    })
    return { id, ended }
  }

  call(index: number, bytes: Buffer, halfCloses: boolean) {
    const connection = this.connections[index]!
    const { id, ended } = this.open(index)
    const sent = connection.writeAll(id, bytes).then(() => (halfCloses ? connection.end(id) : undefined))
    return { id, sent, ended }
  }

  close(): void {
    for (const connection of this.connections) connection.close()
  }
}

/** The node encodes the trailers of an error as literals, so they can be read without an HPACK decoder. */
function outcomeOf(trailers: Buffer | undefined): string {
  if (trailers === undefined) return 'closed'
  const text = trailers.toString('latin1')
  const status = /grpc-status.(\d+)/s.exec(text)?.[1] ?? '0'
  // A message above its method's size limit gets the same status as an overload, but no error code.
  if (status === '8' && /message (size of \d+ bytes )?exceeds/.test(text)) return 'too large'
  if (/malformed/i.test(text)) return 'malformed'
  return status === '0' ? 'OK' : (/axoniq-errorcode.(AXONIQ-\d+)/s.exec(text)?.[1] ?? `gRPC ${status}`)
}
