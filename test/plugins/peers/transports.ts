import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { PeerNetwork, type PeerNetworkOptions } from '../../../plugins/peers/peer-network.js'
import type { PeerTransport } from '../../../plugins/peers/raft/peer-transport.js'
import { Message, MessageType } from '../../../src/consensus/core/message.js'
import type { GroupMessage, PeerStream, TransportReceiver } from '../../../src/consensus/ports.js'
import { silentLogger, systemClock } from '../../../src/kernel/index.js'

/** Records what a transport reports. */
export class Recorder implements TransportReceiver {
  readonly messages: { node: string; group: number; message: Message }[] = []
  readonly batches: number[] = []
  readonly unreachables: [string, number | undefined][] = []
  readonly ends: string[] = []
  readonly streams: { node: string; header: Buffer; stream: PeerStream }[] = []

  isMember?: (group: number, id: number) => boolean

  received(node: string, messages: readonly GroupMessage[]): void {
    this.batches.push(messages.length)
    for (const { group, message } of messages) this.messages.push({ node, group, message })
  }

  unreachable(node: string, group: number | undefined): void {
    this.unreachables.push([node, group])
  }

  ended(node: string): void {
    this.ends.push(node)
  }

  streamOpened(node: string, header: Buffer, stream: PeerStream): void {
    this.streams.push({ node, header, stream })
  }
}

export interface Node {
  readonly network: PeerNetwork
  readonly transport: PeerTransport
  readonly recorder: Recorder
}

export type Addresses = Map<string, { host: string; port: number; incarnation?: number }>

let incarnations = 1000

/** Starts a node that resolves its peers through `addresses`, which may change later. */
export async function startNode(
  t: Test,
  name: string,
  addresses: Addresses,
  options: Partial<PeerNetworkOptions> = {}
): Promise<Node> {
  const recorder = new Recorder()
  const network = new PeerNetwork({
    node: name,
    incarnation: incarnations++,
    advertisedHost: '127.0.0.1',
    host: '127.0.0.1',
    port: 0,
    addressOf: node => addresses.get(node),
    clock: systemClock,
    log: silentLogger,
    ...options
  })
  const { transport } = network
  transport.receive(recorder)
  await network.listen()
  if (!addresses.has(name)) addresses.set(name, { host: '127.0.0.1', port: network.port })
  t.teardown(() => network.close())
  return { network, transport, recorder }
}

/** Waits until the condition holds. Throws an error that names `what` on timeout. */
export async function until(what: string, holds: () => boolean, timeoutMs = 10_000): Promise<void> {
  const end = Date.now() + timeoutMs
  while (!holds()) {
    if (Date.now() > end) throw new Error(`Timed out after ${timeoutMs} ms waiting until ${what}`)
    await sleep(2)
  }
}

export function append(group: number, index: number, data: Buffer = Buffer.from('x')): GroupMessage {
  const message = new Message(MessageType.append, 2, 1)
  Object.assign(message, { term: 1, index: index - 1, logTerm: 1 })
  message.entries = [{ index, term: 1, kind: 0, data }]
  return { group, message }
}

export function heartbeat(group: number, commit: number): GroupMessage {
  return { group, message: Object.assign(new Message(MessageType.heartbeat, 2, 1), { term: 1, commit }) }
}

export function vote(group: number, term: number): GroupMessage {
  return { group, message: Object.assign(new Message(MessageType.vote, 2, 1), { term }) }
}
