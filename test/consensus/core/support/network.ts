import { type Message, MessageType } from '../../../../src/consensus/core/message.js'
import type { MemberId } from '../../../../src/consensus/core/types.js'
import { message } from './messages.js'
import type { NodeOptions } from './node-options.js'
import { node, TestNode } from './test-node.js'

const DELIVERIES_MAX = 100_000

/** A node, or the options to create one. A `silent` node accepts all messages and never responds. */
export type Member = TestNode | NodeOptions | 'silent'

/** Connects test nodes. Messages arrive immediately and in order, unless the connection is cut. */
export class Network {
  readonly nodes = new Map<MemberId, TestNode>()
  /** All messages delivered since the last `recover` or `forget`. */
  delivered: Message[] = []
  /** Called for every message that no other rule drops. Return false to drop it. */
  filter: ((message: Message) => boolean) | undefined
  readonly #dropped = new Set<string>()
  readonly #ignored = new Set<number>()

  at(id: MemberId): TestNode {
    const found = this.nodes.get(id)
    if (found === undefined) throw new Error(`no node ${id}`)
    return found
  }

  /** Delivers the messages, and all messages that they trigger, in order. */
  send(...messages: Message[]): void {
    const queue = [...messages]
    for (let i = 0; i < queue.length; i++) {
      if (i > DELIVERIES_MAX) throw new Error('the network never became idle')
      queue.push(...this.#deliver(queue[i]!))
    }
  }

  /** Runs the pending work of all nodes, and delivers their messages. */
  pump(): void {
    this.send(...[...this.nodes.values()].flatMap(member => member.take()))
  }

  campaign(id: MemberId): void {
    this.at(id).raw.campaign()
    this.pump()
  }

  /** Makes a leader send a heartbeat immediately, regardless of its timer. */
  beat(id: MemberId): void {
    this.at(id).stepLocal(message('beat', { from: id }))
    this.pump()
  }

  propose(id: MemberId, ...data: string[]): void {
    this.at(id).propose(...data)
    this.pump()
  }

  transfer(to: MemberId, { at }: { at: MemberId }): void {
    this.at(at).raw.transferLeadership(to)
    this.pump()
  }

  tick(ids: MemberId | readonly MemberId[], times = 1): void {
    for (let i = 0; i < times; i++) {
      for (const id of [ids].flat()) this.at(id).tick()
      this.pump()
    }
  }

  drop(from: MemberId, to: MemberId): void {
    this.#dropped.add(`${from}>${to}`)
  }

  cut(a: MemberId, b: MemberId): void {
    this.drop(a, b)
    this.drop(b, a)
  }

  isolate(id: MemberId): void {
    for (const other of this.nodes.keys()) if (other !== id) this.cut(id, other)
  }

  ignore(type: keyof typeof MessageType): void {
    this.#ignored.add(MessageType[type])
  }

  recover(): void {
    this.#dropped.clear()
    this.#ignored.clear()
    this.filter = undefined
  }

  forget(): void {
    this.delivered = []
  }

  #deliver(sent: Message): Message[] {
    if (this.#isLost(sent)) return []
    this.delivered.push(sent)
    const receiver = this.nodes.get(sent.to)
    if (receiver === undefined) return []
    receiver.step(sent)
    return receiver.take()
  }

  #isLost(message: Message): boolean {
    const { from, to, type } = message
    if (this.#dropped.has(`${from}>${to}`) || this.#ignored.has(type)) return true
    return this.filter !== undefined && !this.filter(message)
  }
}

/** Creates a network of nodes 1, 2, and so on. All are voters unless `shared` overrides that. */
export function network(members: readonly (Member | undefined)[], shared: NodeOptions = {}): Network {
  const voters = members.map((_, i) => i + 1)
  const built = new Network()
  members.forEach((member = {}, i) => {
    if (member === 'silent') return
    const id = i + 1
    built.nodes.set(id, member instanceof TestNode ? member : node({ voters, ...shared, ...member, id }))
  })
  return built
}
