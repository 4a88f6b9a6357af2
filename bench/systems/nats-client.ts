import { connect, type Socket } from 'node:net'
import { InFlightMap } from '../../src/kernel/in-flight-map.js'
import { EVENT_TYPE, keyOf, METADATA, newMessageId, PAYLOAD, TENANT } from './sample-event.js'
import type { Client } from './system.js'

export const STREAM = 'accounts'
/** The subscription ids. */
const [REPLIES_ID, COMMANDS_ID] = ['1', '2']
const HEADERS = Object.entries({ type: EVENT_TYPE, tenant: TENANT, ...METADATA })
  .map(([name, value]) => `${name}: ${value}\r\n`)
  .join('')
const COMMAND = `${HEADERS}${PAYLOAD}`
const READ_BUFFER = Buffer.allocUnsafe(256 * 1024)
let inboxes = 0

/** A NATS client that is as light as the gRPC one: it writes the text protocol itself, and sends the output of a tick in one write. */
export class NatsClient implements Client {
  readonly #socket: Socket
  readonly #inbox = `_INBOX.${inboxes++}.`
  readonly #requests = new InFlightMap<number, { resolve(reply: string): void; reject(error: Error): void }>()
  /** Requests are numbered from 1. The number 0 stands for a PING. */
  #nextRequest = 1
  #input = ''
  #output = ''

  static async open(port: number): Promise<NatsClient> {
    const client = new NatsClient(port)
    client.#write('CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n')
    await client.#subscribe(`${client.#inbox}*`, REPLIES_ID)
    return client
  }

  private constructor(port: number) {
    const callback = (length: number) => this.#read(READ_BUFFER.toString('latin1', 0, length))
    let failure = new Error('the connection to NATS was closed')
    this.#socket = connect({
      host: '127.0.0.1',
      port,
      noDelay: true,
      onread: { buffer: READ_BUFFER, callback }
    })
      .on('error', error => (failure = error))
      .on('close', () => {
        for (const { reject } of this.#requests.values()) reject(failure)
      })
  }

  /** Appends to the subject of the entity, on the condition that the subject's last message has the stream sequence `marker`. */
  async append(entity: number, _sequence: number, marker: number): Promise<void> {
    const headers = `NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: ${marker}\r\nid: ${newMessageId()}\r\n${HEADERS}\r\n`
    const id = this.#nextRequest++
    const sizes = `${headers.length} ${headers.length + PAYLOAD.length}`
    this.#write(`HPUB ${STREAM}.${keyOf(entity)} ${this.#inbox}${id} ${sizes}\r\n${headers}${PAYLOAD}\r\n`)
    const reply = await this.#reply(id)
    if (!reply.startsWith('{"stream"') || reply.includes('"error"'))
      throw new Error(`JetStream rejected an append: ${reply}`)
  }

  async command(type: number): Promise<void> {
    const reply = await this.request(`commands.${type}`, COMMAND)
    if (reply !== 'done') throw new Error(`a NATS request failed: ${reply}`)
  }

  handleCommands(type: number): Promise<void> {
    return this.#subscribe(`commands.${type}`, COMMANDS_ID)
  }

  request(subject: string, body: string): Promise<string> {
    const id = this.#nextRequest++
    this.#write(`PUB ${subject} ${this.#inbox}${id} ${body.length}\r\n${body}\r\n`)
    return this.#reply(id)
  }

  close(): void {
    this.#socket.destroy()
  }

  async #subscribe(subject: string, id: string): Promise<void> {
    this.#write(`SUB ${subject} ${id}\r\nPING\r\n`)
    await this.#reply(0)
  }

  #reply(id: number): Promise<string> {
    if (this.#socket.destroyed) return Promise.reject(new Error('the connection to NATS is closed'))
    return new Promise((resolve, reject) => this.#requests.set(id, { resolve, reject }))
  }

  #resolve(id: number, reply: string): void {
    this.#requests.get(id)?.resolve(reply)
    this.#requests.delete(id)
  }

  #write(text: string): void {
    if (this.#output === '') process.nextTick(this.#flush)
    this.#output += text
  }

  readonly #flush = () => {
    this.#socket.write(this.#output, 'latin1')
    this.#output = ''
  }

  #read(chunk: string): true {
    const input = this.#input + chunk
    let at = 0
    for (let lineEnd = input.indexOf('\r\n'); lineEnd >= 0; lineEnd = input.indexOf('\r\n', at)) {
      const words = input.slice(at, lineEnd).split(' ')
      const [operation, subject, subscription, replyTo] = words
      const hasBody = operation === 'MSG' || operation === 'HMSG'
      const end = hasBody ? lineEnd + 2 + Number(words.at(-1)) : lineEnd
      if (end + 2 > input.length) break
      if (hasBody && subscription === COMMANDS_ID) this.#write(`PUB ${replyTo} 4\r\ndone\r\n`)
      else if (hasBody)
        this.#resolve(Number(subject!.slice(this.#inbox.length)), input.slice(lineEnd + 2, end))
      else if (operation === 'PING') this.#write('PONG\r\n')
      else if (operation === 'PONG') this.#resolve(0, '')
      else if (operation === '-ERR') this.#socket.destroy(new Error(words.join(' ')))
      at = end + 2
    }
    this.#input = input.slice(at)
    return true
  }
}
