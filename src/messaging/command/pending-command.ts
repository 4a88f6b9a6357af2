import type { CommandHead, ErrorCode } from '../../wire/index.js'
import type { CommandHandler } from './command-handler.js'

/** A command whose answer is awaited. It waits in a queue or was delivered to its handler. */
export interface PendingCommand {
  readonly context: string
  readonly head: CommandHead
  readonly caller: CommandCaller
  readonly receivedAtMs: number
  /** As the client sent it; empty once it is delivered. */
  command: Buffer
  /** The chosen handler; undefined while one is being chosen or awaited. */
  handler: CommandHandler | undefined
  isDelivered: boolean
  /** The caller has left. The handler may still be working on the command, but its answer will be discarded. */
  isAbandoned: boolean
}

type ArrivedCommand = Pick<PendingCommand, 'context' | 'head' | 'command' | 'caller' | 'receivedAtMs'>

/** Lists all fields, because V8 takes microseconds to spread an object. */
export function newPendingCommand(arrived: ArrivedCommand): PendingCommand {
  const { context, head, caller, receivedAtMs, command } = arrived
  return {
    context,
    head,
    caller,
    receivedAtMs,
    command,
    handler: undefined,
    isDelivered: false,
    isAbandoned: false
  }
}

/** Gets exactly one `CommandResponse`. */
export type CommandReply = (response: Buffer) => void

/** The sender of a command: a client, or another node that has chosen the handler and answers the client itself. */
export type CommandCaller = CommandReply | RemoteCommandCaller

export interface RemoteCommandCaller {
  answered(pending: PendingCommand, response: Buffer): void
  failed(pending: PendingCommand, code: ErrorCode, message: string): void
  /** The handler has left before it got the command. */
  returned(pending: PendingCommand): void
}
