import assert from 'node:assert'
import { spawn } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type Client, type ConnectOptions, connect, type Rpc, rpcs } from '../../../../src/client/entry.js'
import { Event } from '../../../../src/wire/generated/event.js'
import { encodeMessage } from '../../../../src/wire/index.js'
import { collect } from '../../../client/support/helpers.js'
import type { Outcome } from '../../../support/command-line.js'
import { type PlainEvent, taggedEvent, tagText } from '../../../support/dcb-messages.js'
import { killOnExit } from '../../../support/process-guard.js'
import { repository } from '../../../support/repository.js'
import {
  inheritedEnvironment,
  ServerProcess,
  type ServerProcessOptions
} from '../../../support/server-process.js'
import { shippedServer } from '../../../support/shipped-server.js'
import { until } from '../../../support/until.js'

export const START_MS = Date.parse('2026-03-01T12:00:00Z')

export async function startServer(t: Test, options?: ServerProcessOptions): Promise<ServerProcess> {
  const server = await ServerProcess.start(options)
  t.teardown(() => server.remove())
  return server
}

/**
 * Returns a `checkout` that stands in for Axon Server: a copy of this build that does not serve Myelin's own rpcs for imports. The copy is
 * removed when this process exits.
 */
export function withoutAppendAt(): string {
  shippedServer()
  const checkout = mkdtempSync(join(tmpdir(), 'myelin-stand-in-'))
  process.once('exit', () => rmSync(checkout, { recursive: true, force: true }))
  for (const path of ['package.json', 'bin', 'dist/bundle'])
    cpSync(join(repository, path), join(checkout, path), { recursive: true })
  for (const path of ['node_modules', 'dist/engines'])
    symlinkSync(join(repository, path), join(checkout, path))
  const plugin = join(checkout, 'dist/bundle/plugins/eventstore/index.js')
  const code = readFileSync(plugin, 'utf8')
  const { path } = rpcs.EventImport.AppendAt
  assert(code.includes(path), `${plugin} serves ${path}`)
  writeFileSync(
    plugin,
    code.replaceAll(path, `${path}Hidden`).replace(/\/myelin\.(Schedules|EventExport)/g, '/myelin.Hidden$1')
  )
  return checkout
}

/** A `myelin` command that a test can watch and signal while it runs. */
export class RunningCommand {
  output = ''
  errors = ''
  readonly finished: Promise<Outcome>
  readonly #child

  constructor(cwd: string, ...args: string[]) {
    this.#child = spawn(process.execPath, [shippedServer(), ...args], {
      cwd,
      env: inheritedEnvironment,
      detached: true
    })
    killOnExit(this.#child)
    this.#child.stdout.setEncoding('utf8').on('data', text => (this.output += text))
    this.#child.stderr.setEncoding('utf8').on('data', text => (this.errors += text))
    this.finished = new Promise(resolve =>
      this.#child.once('close', exitCode =>
        resolve({ exitCode: exitCode ?? -1, output: this.output, errors: this.errors })
      )
    )
  }

  /** Waits for a condition, and fails with the command's output if it exits first. */
  async until(what: string, condition: () => boolean | Promise<boolean>, deadlineMs = 60_000): Promise<void> {
    await until(what, async () => this.#child.exitCode !== null || (await condition()), deadlineMs)
    if (!(await condition()))
      throw new Error(`The command exited before ${what}:\n${this.output}${this.errors}`)
  }

  following(deadlineMs?: number): Promise<void> {
    return this.until('the import follows', () => this.output.includes('Press Ctrl-C'), deadlineMs)
  }

  /** The most memory that the process has had, or undefined without `/proc`. */
  peakBytes(): number | undefined {
    if (process.platform !== 'linux') return undefined
    return 1024 * Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${this.#child.pid}/status`, 'utf8'))![1])
  }

  /** Closes the command's output, as Ctrl-C does by ending the reader of a pipe. */
  closeOutput(): void {
    this.#child.stdout.destroy()
    this.#child.stderr.destroy()
  }

  signal(signal: NodeJS.Signals): Promise<Outcome> {
    this.#child.kill(signal)
    return this.finished
  }
}

export function classicEvent(id: string, sequence: number, more: Partial<Event> = {}): Event {
  return {
    messageIdentifier: `${id}-${sequence}`,
    aggregateIdentifier: id,
    aggregateSequenceNumber: sequence,
    aggregateType: id === '' ? '' : 'Order',
    timestamp: START_MS,
    payload: { type: 'Happened', revision: '', data: Buffer.from(`{"n":${sequence}}`) },
    metaData: { count: { data: { $case: 'numberValue', value: 7 } } },
    snapshot: false,
    ...more
  }
}

/** One context of a server, accessed with plain calls that share no code with the import. */
export class Context {
  private constructor(
    readonly client: Client,
    readonly isDcb: boolean
  ) {}

  static async create(t: Test, server: ServerProcess, context: string, isDcb = false): Promise<Context> {
    const body = JSON.stringify({ context, dcbContext: isDcb })
    const headers = { 'Content-Type': 'application/json' }
    const response = await fetch(`${server.url}/v1/context`, { method: 'POST', headers, body })
    if (!response.ok) throw new Error(await response.text())
    return Context.open(t, server, context, isDcb)
  }

  static async open(
    t: Test,
    server: ServerProcess,
    context: string,
    isDcb = false,
    options: ConnectOptions = {}
  ): Promise<Context> {
    let client: Client | undefined
    await until(`${context} accepts clients`, async () => {
      client = await connect({ servers: [server.address], context, onError: () => {}, ...options }).catch(
        () => undefined
      )
      return client !== undefined
    })
    t.teardown(() => client!.close())
    await client!.events.head()
    return new Context(client!, isDcb)
  }

  call<Request, Response>(
    rpc: Rpc<Request, Response>,
    ...requests: Partial<NoInfer<Request>>[]
  ): Promise<Response[]> {
    return collect(this.client.call(rpc, requests))
  }

  head(): Promise<number> {
    return this.client.events.head()
  }

  async append(...events: (Event | Buffer)[]): Promise<void> {
    const encoded = events.map(event => (Buffer.isBuffer(event) ? event : encodeMessage(Event, event)))
    await collect(this.client.call(rpcs.EventStore.AppendEvent.path, encoded))
  }

  async appendTagged(...events: PlainEvent[]): Promise<void> {
    await this.call(rpcs.DcbEventStore.Append, { event: events.map(taggedEvent) })
  }

  /** Returns the first `count` events as every API presents them. `isExact` keeps the encoding of the messages. */
  async views({ count, isExact = true }: { count?: number; isExact?: boolean } = {}) {
    const head = count ?? (await this.head())
    const classic: unknown[] = []
    const { ListEvents } = rpcs.EventStore
    const request = encodeMessage(ListEvents.request as never, {
      ...ListEvents.request.decode(Buffer.alloc(0)),
      numberOfPermits: head
    })
    if (head > 0)
      for await (const message of this.client.call(ListEvents.path, [request]))
        if (classic.push(isExact ? message.toString('base64') : ListEvents.response.decode(message)) === head)
          break
    if (!this.isDcb) return { classic }
    const tags: string[][] = []
    for (let sequence = 0; sequence < head; sequence++)
      tags.push((await this.call(rpcs.DcbEventStore.GetTags, { sequence }))[0]!.tag.map(tagText).sort())
    return { classic, tags, dcb: (await this.call(rpcs.DcbEventStore.Source, {})).slice(0, head) }
  }
}

/**
 * Creates a context that has every stored form of an event: it starts as a classic context, and is then converted and used through both
 * APIs. Some events have only content that both APIs can express, and some have had their tags changed.
 */
export async function createMixedContext(t: Test, server: ServerProcess, name: string): Promise<Context> {
  const plain = { payload: { type: 'Plain', revision: '2', data: Buffer.from('x') }, metaData: {} }
  const classic = await Context.create(t, server, name)
  await classic.append(classicEvent('a', 0, plain), classicEvent('a', 1, plain), classicEvent('', 0, plain))
  await classic.append(classicEvent('b', 0), classicEvent('a', 2), classicEvent('b', 1, plain))
  await fetch(`${server.url}/internal/context/${name}/dcb`, { method: 'PUT' })
  const context = await Context.open(t, server, name, true)
  await until('the context is converted', () =>
    context.call(rpcs.DcbEventStore.GetHead, {}).then(Boolean, () => false)
  )
  await context.append(classicEvent('a', 3))
  await context.appendTagged(
    { id: '7', name: 'Enrolled', tags: ['student=ada', 'course=logic'] },
    { id: '8', name: 'Untagged', tags: [] }
  )
  await context.append(classicEvent('c', 0, plain), classicEvent('', 0))
  await context.appendTagged({ id: '11', name: 'Paid', tags: ['Order=b'] })
  const tag = [{ key: Buffer.from('added'), value: Buffer.of(0xff, 0) }]
  for (const sequence of [0, 4, 6, 7, 10]) await context.call(rpcs.DcbEventStore.AddTags, { sequence, tag })
  await context.call(rpcs.EventStore.AppendSnapshot, classicEvent('a', 6))
  return context
}
