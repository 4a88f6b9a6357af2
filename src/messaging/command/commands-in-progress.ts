import type { ErrorCode } from '../../wire/index.js'
import { HeldBytes } from '../flow/held-bytes.js'
import type { CommandContext } from './command-context.js'
import { commandError } from './command-error.js'
import type { CommandStats } from './command-stats.js'
import type { PendingCommand } from './pending-command.js'

export interface CommandLimits {
  /** Commands in progress on this node. */
  readonly inProgressMax: number
  /** Commands in progress in one context. */
  readonly inProgressPerContextMax: number
  /** Bytes of the commands in progress on this node. */
  readonly heldBytesMax: number
}

export interface CommandsInProgressPorts {
  readonly stats: CommandStats
  readonly randomId: () => string
  readonly find: (context: string) => CommandContext | undefined
}

/** Tracks commands from their arrival to their answer, and sends the error if a command ends without a handler's answer. */
export class CommandsInProgress {
  readonly held: HeldBytes
  #size = 0

  constructor(
    private readonly limits: CommandLimits,
    private readonly ports: CommandsInProgressPorts
  ) {
    this.held = new HeldBytes(limits.heldBytesMax)
  }

  get size(): number {
    return this.#size
  }

  /** False: a limit is reached or the id is in use, and the caller got an error. */
  admit(context: CommandContext, pending: PendingCommand): boolean {
    const { head } = pending
    const refusal = this.#refusal(context, pending)
    if (refusal !== undefined) return this.#answerError(pending, 'AXONIQ-1900', refusal)
    if (context.pending.has(head.messageIdentifier)) {
      const message = `A command with the id ${head.messageIdentifier} is still in progress. Give every command an id of its own.`
      return this.#answerError(pending, 'AXONIQ-4005', message)
    }
    context.pending.add(pending)
    this.held.hold(pending, pending.command.length)
    this.#size++
    return true
  }

  /** Ends the command with an error. Always false: the command is not in progress any more. */
  fail(pending: PendingCommand, code: ErrorCode, message: string): false {
    return this.forget(pending) && this.#answerError(pending, code, message)
  }

  /** False: the command had already ended. */
  forget(pending: PendingCommand): boolean {
    if (this.ports.find(pending.context)?.pending.remove(pending) !== true) return false
    this.held.release(pending)
    this.#size--
    return true
  }

  #refusal(
    { name: context, pending }: CommandContext,
    { head, command }: PendingCommand
  ): string | undefined {
    const { name } = head
    const { inProgressMax, inProgressPerContextMax } = this.limits
    if (this.#size >= inProgressMax) {
      return `${inProgressMax} commands wait for an answer on this server, which is the limit. Send ${name} again later.`
    }
    if (pending.size >= inProgressPerContextMax) {
      return `${inProgressPerContextMax} commands wait for an answer in ${context}, which is the limit. Send ${name} again later.`
    }
    return this.held.hasRoom(command.length) ? undefined : this.held.refusal(name)
  }

  #answerError(pending: PendingCommand, code: ErrorCode, message: string): false {
    const { caller, head, isAbandoned } = pending
    if (typeof caller !== 'function') {
      if (!isAbandoned) caller.failed(pending, code, message)
      return false
    }
    this.ports.stats.failed(code)
    if (!isAbandoned) caller(commandError(this.ports.randomId(), head.messageIdentifier, code, message))
    return false
  }
}
