import type { GroupMessage, PeerStream, Transport, TransportReceiver } from '../../../src/consensus/ports.js'
import { FrameAssembler, packFrames } from '../../../src/consensus/wire/index.js'
import { FrameKind, parseFrameHeader } from '../../../src/peers/index.js'
import { checkMessage } from '../invariants/message-checks.js'
import { connectPipe } from './peer-pipe.js'
import type { SimulatedProcess } from './simulated-process.js'

/** Sends messages over the simulated network. Some runs encode them in the real wire format. */
export class SimulatedTransport implements Transport {
  receiver: TransportReceiver | undefined

  readonly #incarnation: number

  constructor(private readonly process: SimulatedProcess) {
    this.#incarnation = process.incarnation
  }

  receive(receiver: TransportReceiver): void {
    this.receiver = receiver
  }

  send(node: string, messages: readonly GroupMessage[]): void {
    const { process } = this
    const { world } = process
    const target = world.processNamed(node)
    if (target === undefined) return
    world.guard(() => {
      for (const { group, message } of messages) checkMessage(message, process.id, process.disk.logOf(group))
    })
    world.counts.messages += messages.length
    const carried = world.nodeConfig.usesCodec ? encoded(messages, process.version) : () => messages
    world.network.send(process.id, target.id, () => {
      if (!target.isUp) {
        this.#noticeEnd(target)
        return
      }
      target.run(() => target.transport?.receiver?.received(process.name, carried()))
    })
  }

  openStream(node: string, header: Buffer): PeerStream {
    return connectPipe(this.process, node, header)
  }

  async close(): Promise<void> {}

  /** Sometimes notifies the sender that the target is down, as a refused connection would. */
  #noticeEnd(target: SimulatedProcess): void {
    const { world } = this.process
    if (!world.config.faults.reports || world.clockRandom.chance(0.5)) return
    this.process.runIn(this.#incarnation, () => {
      if (world.clockRandom.chance(0.5)) this.receiver?.ended(target.name)
      else this.receiver?.unreachable(target.name, undefined)
    })
  }
}

/** Simulates a future message format: a higher minor version, and a section that this version does not recognize. */
const LATER_FRAME = 0x1f
const LATER_SECTION = Buffer.from([9, 0, 0, 0, 3, 1, 2, 3])

function ofLaterVersion(frame: Buffer): Buffer {
  const isOfMessages = parseFrameHeader(frame).kind === FrameKind.messages
  const later = Buffer.concat(isOfMessages ? [frame, LATER_SECTION] : [frame])
  later[0] = LATER_FRAME
  return later
}

function encoded(messages: readonly GroupMessage[], version: number): () => GroupMessage[] {
  const frames = [...packFrames(messages)].map(frame => (version === 1 ? frame : ofLaterVersion(frame)))
  return () => {
    const assembler = new FrameAssembler({ messageBytesMax: 1024 * 1024 })
    return frames.flatMap(frame => {
      const { kind, body } = parseFrameHeader(frame)
      if (kind === FrameKind.messages) return assembler.messages(body, frame)
      const whole = assembler.chunk(body)
      return whole === undefined ? [] : [whole]
    })
  }
}
