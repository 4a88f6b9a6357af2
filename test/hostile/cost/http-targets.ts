import { connect, type Socket } from 'node:net'
import type { Operation } from '../../../src/wire/access/operation.js'
import {
  type Attack,
  type Attacker,
  type FloodSize,
  type Launched,
  leastRoleFor,
  MIB,
  type Target,
  type Variant,
  waitAtMost
} from './attack.js'
import { CLASSIC_CONTEXT, DCB_CONTEXT, type Fixture, SCRATCH_CONTEXT, tokenOf } from './fixture.js'
import { jsonVariants, type Schema } from './json-variants.js'

/** The part of an OpenAPI Operation Object that determines the attacks. */
interface Route {
  readonly 'x-operation': Operation
  readonly parameters: readonly Parameter[]
  readonly requestBody?: { readonly content: Record<string, { schema: Schema; example?: unknown }> }
}

interface Parameter {
  readonly name: string
  readonly in: 'path' | 'query' | 'header'
  readonly required?: boolean
  readonly schema: Schema
  readonly example?: unknown
}

/** How a request differs from the example. */
interface Changes {
  readonly values?: Readonly<Record<string, string>>
  readonly query?: string
  readonly header?: string
  readonly body?: string
}

/** The names of the fixture's data, by the name of the parameter or body member that refers to it. */
const FIXTURE_NAMES: Readonly<Record<string, string>> = {
  aggregateId: 'g',
  aggregate: 'g',
  processor: 'view',
  tokenStoreIdentifier: 'store',
  client: 'one',
  target: 'one',
  internalHostName: 'localhost',
  from: '0',
  details: 'true'
}
/** Replacements for the values in the documented examples. */
const FIXTURE_VALUES: Readonly<Record<string, string>> = {
  'com.acme.PlaceOrder': 'place',
  'com.acme.CourseCreated': 'T',
  'com.acme.FindOrders': 'find',
  'groupby(payloadType, count())': 'select(payloadData)'
}
const CONTEXT_NAME = /context$|group$/i
/** Node.js accepts 16 KiB for the request line and the headers together. */
const HEAD_FILL_BYTES = 15_000
/** All routes share the parser, so it is attacked through only two: without credentials, and with them. */
const PARSER_TARGETS = ['POST /login', 'POST /v1/events']
const PIPELINED_REQUESTS = 32
const RESPONSE_TIMEOUT_MS = 30_000
/** How long to read a response, which may be endless. */
const BODY_TIMEOUT_MS = 100

/** Returns a target for each route in the node's OpenAPI document. Deletions come last. */
export async function httpTargets(fixture: Fixture): Promise<Target[]> {
  const { paths } = JSON.parse(await fixture.administer('GET', '/internal/api-docs')) as {
    paths: Record<string, Record<string, Route>>
  }
  return Object.entries(paths)
    .flatMap(([path, routes]) =>
      Object.entries(routes).map(
        ([method, route]) => new HttpTarget(method.toUpperCase(), path, route, fixture)
      )
    )
    .sort((a, b) => Number(a.method === 'DELETE') - Number(b.method === 'DELETE'))
}

class HttpTarget implements Target {
  readonly name: string
  readonly attacker: Attacker
  readonly example: Attack
  readonly attacks: Attack[]
  readonly #context: string
  readonly #body: unknown

  constructor(
    readonly method: string,
    private readonly path: string,
    private readonly route: Route,
    private readonly fixture: Fixture
  ) {
    this.name = `${method} ${path}`
    this.attacker = leastRoleFor(route['x-operation'])
    // An administrator may delete or reconfigure a context, and so gets one that nobody else needs.
    const ownContext = path.startsWith('/v2/dcbEvents') ? DCB_CONTEXT : CLASSIC_CONTEXT
    this.#context = this.attacker === 'ADMIN' ? SCRATCH_CONTEXT : ownContext
    const { example = {} } = route.requestBody?.content['application/json'] ?? {}
    this.#body =
      route.requestBody && JSON.parse(JSON.stringify(example), (name, value) => this.#adapt(name, value))
    this.example = { name: 'the example', kind: 'cheap', launch: () => this.#send({}) }
    const requests = [...this.#variants()].map(
      ({ name, isCheap, build }): Attack => ({
        name,
        kind: isCheap ? 'cheap' : 'request',
        launch: () => this.#send(build())
      })
    )
    const large = () => ({ body: JSON.stringify({ ...(this.#body as object), _: 'x'.repeat(MIB - 2048) }) })
    this.attacks = [
      ...requests,
      {
        name: 'unread requests',
        kind: 'flood',
        launch: size => this.#flood(size, {}, Math.ceil(size.calls / PIPELINED_REQUESTS), PIPELINED_REQUESTS)
      }
    ]
    if (method !== 'GET')
      this.attacks.push({
        name: 'unread padded requests',
        kind: 'flood',
        launch: size => this.#flood(size, large(), size.bytes / MIB, 1)
      })
    if (PARSER_TARGETS.includes(this.name)) this.attacks.push(...this.#parserFloods())
  }

  /** A node accepts one connection per event loop iteration, so these floods open all of theirs before they send anything. */
  *#parserFloods(): Generator<Attack> {
    const head = this.#encode({ body: ' ' })
      .toString()
      .replace(/Content-Length.*/s, '')
    const inputs = {
      'simultaneous one-byte chunks': `${head}Transfer-Encoding: chunked\r\n\r\n${'1\r\n \r\n'.repeat(16_000)}0\r\n\r\n`,
      'simultaneous pipelined requests': this.#encode({}).toString().repeat(500)
    }
    for (const [name, input] of Object.entries(inputs))
      yield {
        name,
        kind: 'flood',
        launch: async ({ calls, durationMs }) => {
          const client = new Client(this.fixture.server.httpPort)
          const opened = Array.from({ length: Math.ceil(calls / 16) }, () =>
            client.open(Buffer.alloc(0), false)
          )
          await this.fixture.probe('idle')
          client.sendToAll(Buffer.from(input))
          await waitAtMost(durationMs, Promise.all(opened.map(({ responded }) => responded)))
          return client
        }
      }
  }

  /** Makes a value of the documented example refer to the fixture. */
  #adapt(name: string, value: unknown): unknown {
    if (typeof value !== 'string') return value
    return CONTEXT_NAME.test(name) ? this.#context : (FIXTURE_NAMES[name] ?? FIXTURE_VALUES[value] ?? value)
  }

  *#variants(): Generator<Variant<Changes>> {
    const cheap = (name: string, changes: Changes) => ({ name, isCheap: true, build: () => changes })
    const fill = (text: string) => text.repeat(HEAD_FILL_BYTES / text.length)
    for (const { name, schema, in: location } of this.route.parameters) {
      yield cheap(`largest ${name}`, { values: { [name]: fill('x') } })
      if (location === 'query') yield cheap(`repeated ${name}`, { query: fill(`&${name}=1`) })
      if (CONTEXT_NAME.test(name))
        yield cheap(`list as ${name}`, { values: { [name]: fill(`${this.#context},`) } })
      if (schema.type === 'integer') yield cheap(`highest ${name}`, { values: { [name]: `${2 ** 31 - 1}` } })
    }
    for (const name of ['Accept', 'Cookie'])
      yield { name: `list as ${name}`, build: () => ({ header: `${name}: ${fill('a=b;,')}\r\n` }) }
    const { schema } = this.route.requestBody?.content['application/json'] ?? {}
    for (const variant of schema === undefined ? [] : jsonVariants(schema, this.#body))
      yield { ...variant, build: () => ({ body: variant.build() }) }
  }

  #encode({
    values = {},
    query = '',
    header = '',
    body = JSON.stringify(this.#body) ?? ''
  }: Changes): Buffer {
    let { path } = this
    const search = new URLSearchParams()
    const headers = new Map([['AxonIQ-Context', this.attacker === 'ADMIN' ? '_admin' : this.#context]])
    if (this.attacker === 'VIEW_CONFIGURATION') headers.clear()
    if (this.attacker !== 'NONE') headers.set('AxonIQ-Access-Token', tokenOf(this.attacker))
    if (body !== '') headers.set('Content-Type', 'application/json')
    for (const { name, in: location, example, required } of this.route.parameters) {
      const isNeeded = required || example !== undefined || CONTEXT_NAME.test(name) || name === 'aggregate'
      const value = values[name] ?? (isNeeded ? `${this.#adapt(name, `${example}`)}` : undefined)
      if (value === undefined) continue
      if (location === 'path') path = path.replace(`{${name}}`, value)
      else if (location === 'query') search.set(name, value)
      else headers.set(name, value)
    }
    const head = [...headers].map(([name, value]) => `${name}: ${value}\r\n`).join('') + header
    const target = `${path}?${search.toString().replaceAll('%2C', ',')}${query}`
    return Buffer.from(
      `${this.method} ${target} HTTP/1.1\r\nHost: localhost\r\n${head}Content-Length: ${body.length}\r\n\r\n${body}`
    )
  }

  async #send(changes: Changes): Promise<Launched> {
    const client = new Client(this.fixture.server.httpPort)
    const request = this.#encode({ ...changes, header: `${changes.header ?? ''}Connection: close\r\n` })
    const { responded, closed } = client.open(request, true)
    await waitAtMost(RESPONSE_TIMEOUT_MS, responded)
    await waitAtMost(BODY_TIMEOUT_MS, closed)
    return client
  }

  async #flood(
    size: FloodSize,
    changes: Changes,
    connections: number,
    requestsEach: number
  ): Promise<Launched> {
    const client = new Client(this.fixture.server.httpPort)
    const requests = Buffer.concat(Array<Buffer>(requestsEach).fill(this.#encode(changes)))
    const responses = Array.from({ length: connections }, () => client.open(requests, false).responded)
    await waitAtMost(size.durationMs, Promise.all(responses))
    return client
  }
}

/** The connections of one attack. */
class Client implements Launched {
  readonly outcomes = new Set<string>()
  readonly #sockets: Socket[] = []

  constructor(private readonly port: number) {}

  /** Sends the requests on a new connection. Unless `isReading` is set, it reads only the start of the first response. */
  open(requests: Buffer, isReading: boolean) {
    let respond: ((outcome: string) => void) | undefined
    const responded = new Promise<string>(resolve => {
      respond = resolve
    }).then(outcome => this.outcomes.add(outcome))
    const buffer = Buffer.allocUnsafe(isReading ? 256 * 1024 : 16)
    const callback = () => {
      const status = buffer.toString('latin1', 9, 12)
      respond?.(status < '400' ? 'OK' : status === '413' ? 'too large' : `HTTP ${status}`)
      return isReading
    }
    const socket = connect({ port: this.port, host: '127.0.0.1', onread: { buffer, callback } })
    this.#sockets.push(socket)
    socket.on('error', () => {}).write(requests)
    const closed = new Promise(resolve => socket.once('close', resolve)).then(() => respond?.('closed'))
    return { responded, closed }
  }

  sendToAll(bytes: Buffer): void {
    for (const socket of this.#sockets) socket.write(bytes)
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}
