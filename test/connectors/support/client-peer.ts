import { type Client, connect, type Metadata, Rejection } from '../../../src/client/entry.js'
import { collect, range } from '../../client/support/helpers.js'
import { nameOf, type Peer } from './peers.js'

interface Data {
  readonly outcome?: string
  readonly update?: string
  readonly account?: string
  readonly cents?: number
  readonly count?: number
}

const METADATA = { text: 'x', number: 7, ratio: 1.5, flag: true }
const TEXT_METADATA = { text: 'x', number: '7', ratio: '1.5', flag: 'true' }

/** The peer on `myelin-client`. It has no processor, because the client stores no tracking tokens. */
export class ClientPeer implements Peer {
  #client!: Client
  #isDcb = false
  #received: string[] = []

  ask(verb: string, ...args: (string | number)[]): Promise<string> {
    return this.#perform(verb, args.map(String)).then(show, describeError)
  }

  async #perform(verb: string, [first = '', second = '', storage, role = '']: string[]): Promise<unknown> {
    if (verb === 'start') return await this.#start(first, second, storage === 'dcb', role)
    const { commands, queries } = this.#client
    const send = async (name: string, data: object, options = {}) =>
      (await commands.dispatch({ ...message(name, data), metadata: METADATA }, options)).data
    const query = async (name: string, data: object, streaming = false) =>
      (await collect(queries.query(message(name, data), { streaming }))).map(reply => reply.data)
    const requests: Record<string, () => unknown> = {
      stop: () => this.#client.close().then(() => 'ok'),
      quote: () => send('Quote', { outcome: first }),
      locate: () => send('Locate', { key: first }, { routingKey: first }),
      'send-deposit': () => send('Deposit', { account: first, cents: Number(second) }),
      emit: () => send('Emit', { update: first }),
      price: async () => (await query('FindPrice', { outcome: first }))[0],
      name: async () => textOf((await queries.first(message('FindName', {}))).data),
      prices: () => query('ListPrices', { count: Number(first) }),
      names: async () => (await query('ListNames', {})).map(textOf),
      'stream-prices': () => query('StreamPrices', { count: Number(first) }, true),
      'stream-name': async () => textOf((await query('FindName', {}, true))[0]),
      'watch-price': () => this.#watch('FindPrice', { outcome: first }, show),
      'watch-name': () => this.#watch('FindName', {}, textOf),
      received: () => this.#received,
      deposit: async () => await (await this.#load(first)).append(Number(second)),
      history: async () => (await this.#load(first)).history
    }
    return await requests[verb]!()
  }

  async #start(servers: string, context: string, isDcb: boolean, role: string): Promise<string> {
    this.#isDcb = isDcb
    this.#client = await connect({ servers: [servers], context, onError: () => {} })
    await this.#client.commands.handle(nameOf('Locate'), () => role)
    if (role === 'handler') await this.#handle()
    return 'ok'
  }

  async #handle(): Promise<void> {
    const { commands, queries } = this.#client
    const onCommand = (name: string, handler: (data: Data, metadata: Metadata) => unknown) =>
      commands.handle(nameOf(name), ({ data, metadata }) => handler(data as Data, metadata))
    const onQuery = (name: string, handler: (data: Data) => unknown) =>
      queries.handle(nameOf(name), ({ data }) => handler(data as Data))
    const price = await onQuery('FindPrice', resultFor)
    const name = await onQuery('FindName', () => '42')
    await onQuery('ListPrices', prices)
    await onQuery('StreamPrices', prices)
    await onQuery('ListNames', async function* () {
      yield* ['tea', '42']
    })
    await onCommand('Quote', (data, metadata) =>
      data.outcome === 'metadata' ? describeMetadata(metadata) : resultFor(data)
    )
    await onCommand('Deposit', async ({ account, cents }) => {
      const loaded = await this.#load(account!)
      await commands.dispatch(message('Interfere', {}))
      await loaded.append(cents!)
    })
    await onCommand('Emit', ({ update }) => {
      if (update === 'completion') return price.complete()
      return update === 'value' ? price.emit({ cents: 2 }) : name.emit('43')
    })
  }

  #watch(name: string, data: object, describe: (data: unknown) => string): string {
    const items: string[] = []
    const watch = async () => {
      for await (const update of this.#client.queries.subscribe(message(name, data)))
        if (update.data !== null) items.push(describe(update.data))
      return 'completed'
    }
    this.#received = items
    void watch()
      .catch(describeError)
      .then(end => items.push(end))
    return 'ok'
  }

  async #load(account: string) {
    const { events } = this.#client
    const tags = { Account: account }
    const source = this.#isDcb ? events.source([{ tags }]) : undefined
    const stored = await collect<{ data: unknown; metadata: Metadata }>(source ?? events.aggregate(account))
    const append = async (cents: number) => {
      const event = message('Deposited', { account, cents })
      if (source === undefined) {
        const aggregate = { type: 'Account', id: account, sequence: stored.length }
        await events.append([{ ...event, metadata: METADATA, aggregate }])
      } else {
        const condition = { criteria: [{ tags }], marker: source.marker }
        await events.append([{ ...event, metadata: TEXT_METADATA, tags }], { condition })
      }
      return 'ok'
    }
    const history = stored.map(
      ({ data, metadata }) => `${(data as Data).cents} ${describeMetadata(metadata)}`
    )
    return { history, append }
  }
}

function message(name: string, data: object) {
  return { type: nameOf(name), data }
}

function resultFor({ outcome }: Data): unknown {
  if (outcome === 'refusal') throw new Rejection('SOLD_OUT', {}, { message: 'Sold out' })
  if (outcome === 'string') return 'thé "vert"'
  return outcome === 'value' ? { cents: 1 } : undefined
}

async function* prices({ count }: Data) {
  yield* range(count!).map(cents => ({ cents }))
}

function describeMetadata({ text, number, ratio, flag }: Metadata): string {
  return `${text}/${number}/${ratio}/${flag}`
}

/** Keeps a number or bytes from passing for the string that they print as. */
function textOf(data: unknown): string {
  return typeof data === 'string' ? data : `not a string: ${JSON.stringify(data)}`
}

function show(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(show).join(', ')}]`
  if (typeof value === 'object' && value !== null) return `Price[cents=${(value as Data).cents}]`
  return String(value ?? null)
}

function describeError(error: unknown): string {
  const { name, code, message } = error as Error & { code?: string }
  return `${name}(${code}): ${message}`
}
