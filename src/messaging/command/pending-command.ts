import type { Reservation } from '../../kernel/index.js'
import type { ScannedCommand } from '../../wire/index.js'
import type { PermitQueue } from '../flow/permit-queue.js'
import type { MessageFailure } from '../handlers/error-response.js'
import type { Handler } from '../handlers/handler.js'

const EMPTY = Buffer.alloc(0)

/** A local or remote handler of commands. */
export interface CommandHandler extends Handler {
  readonly queue: PermitQueue<PendingCommand>
  /** Tries to cancel a delivered command. Returns true if no response will arrive. */
  cancel(pending: PendingCommand): boolean
}

/** Called with the `CommandResponse`, exactly once unless the command is abandoned. */
export type CommandCallback = (response: Buffer) => void

/** Another node that has forwarded a command to a handler on this node. The forwarding node sends the response to the client. */
export interface RemoteCommandCaller {
  responded(response: Buffer): void
  failed(pending: PendingCommand, failure: MessageFailure): void
  /** Called if the handler went away before it received the command. */
  returned(pending: PendingCommand): void
}

/** The sender of a command: a local client or another node. */
export type CommandCaller = CommandCallback | RemoteCommandCaller

/** A command that has no response yet. It is waiting for a handler, queued, or delivered. */
export class PendingCommand {
  /** The selected handler, or undefined while there is none. */
  handler: CommandHandler | undefined
  /** The memory of this command. It is charged to the handler, once there is one. */
  memory: Reservation | undefined
  isDelivered = false
  /** Whether the caller has gone away. The handler may still be processing the command, but its response will be discarded. */
  isAbandoned = false

  constructor(
    readonly head: ScannedCommand,
    /** The encoded `Command`; empty after delivery. */
    public command: Buffer,
    readonly caller: CommandCaller,

    readonly receivedAtMs: number
  ) {}

  /** Marks the command as delivered and returns its bytes. The bytes are not retained while the response is pending. */
  deliver(): Buffer {
    const { command } = this
    this.isDelivered = true
    this.command = EMPTY
    this.memory?.release(command.length)
    return command
  }
}
