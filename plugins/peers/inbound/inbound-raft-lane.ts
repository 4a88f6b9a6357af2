import { FrameAssembler, type GroupMessage, type TransportReceiver } from '../../../src/consensus/index.js'
import { FrameKind, type GroupMember, type ParsedFrame } from '../../../src/peers/index.js'
import type { InboundStats, LaneHandler } from './inbound-connection.js'

export interface InboundRaftLaneOptions {
  /** Returns the receiver of Raft messages, if there currently is one. */
  readonly receiver: () => TransportReceiver | undefined
  /** Called after the last message of a connection from `node`. */
  readonly onRaftLaneClosed: (node: string) => void
  /** Maximum size of a message that arrives in chunks. */
  readonly messageBytesMax: number
}

interface Replies {
  readonly stats: InboundStats
  refuse(members: readonly GroupMember[]): void
}

/** Unknown member ids are remembered so that each is reported to the sender only once. The set is cleared when it reaches this size. */
const REFUSED_MAX = 1024

/** Passes the Raft messages that a peer sends on one lane to the Raft driver. */
export class InboundRaftLane implements LaneHandler {
  readonly #assembler: FrameAssembler
  readonly #refused = new Set<string>()

  constructor(
    private readonly node: string,
    private readonly options: InboundRaftLaneOptions,
    private readonly replies: Replies
  ) {
    this.#assembler = new FrameAssembler(options)
  }

  onFrame(frame: ParsedFrame): void {
    const { stats } = this.replies
    stats.frames++
    stats.bytes += frame.length
    const messages = this.#dropMisaddressed(this.#read(frame))
    if (messages.length === 0) return
    stats.messages += messages.length
    this.options.receiver()?.received(this.node, messages)
  }

  onEnd(): void {
    this.options.onRaftLaneClosed(this.node)
  }

  #read({ kind, body, bytes }: ParsedFrame): readonly GroupMessage[] {
    if (kind === FrameKind.messages) return this.#assembler.messages(body, bytes)
    if (kind !== FrameKind.chunk) return []
    const message = this.#assembler.chunk(body)
    return message === undefined ? [] : [message]
  }

  /** Drops messages addressed to a former member, so that this node's current member never sees them. Notifies the sender. */
  #dropMisaddressed(messages: readonly GroupMessage[]): readonly GroupMessage[] {
    const receiver = this.options.receiver()
    const isMember = ({ group, message }: GroupMessage) => receiver?.isMember?.(group, message.to) ?? true
    if (messages.every(isMember)) return messages
    const misaddressed = messages.filter(message => !isMember(message))
    const members = misaddressed
      .map(({ group, message }) => ({ group, id: message.to }))
      .filter(member => this.#isNew(member))
    if (members.length > 0) this.replies.refuse(members)
    return messages.filter(isMember)
  }

  #isNew({ group, id }: GroupMember): boolean {
    const key = `${group}/${id}`
    if (this.#refused.has(key)) return false
    if (this.#refused.size >= REFUSED_MAX) this.#refused.clear()
    this.#refused.add(key)
    return true
  }
}
