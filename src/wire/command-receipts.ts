// What the command router asks a context's leader about idempotent commands (ADR 61). Nodes exchange these objects as JSON.

import { token } from '../kernel/index.js'
import type { ErrorCode } from './error-codes.js'

/** A marked id is a command's own id, this separator, and a mark that identifies one attempt of the command. */
export const MARK_SEPARATOR = '~myelin~'
const MARK_CHARACTERS = 60

/** Returns the mark of a marked id, without verifying it. */
export function markOf(id: unknown): string | undefined {
  return typeof id === 'string' && id.endsWith(MARK_SEPARATOR, id.length - MARK_CHARACTERS)
    ? id.slice(-MARK_CHARACTERS)
    : undefined
}

/** Identifies a command. Everything that a client has chosen is hashed, which bounds its size. */
export interface CommandLookup {
  /** The caller and the name of the command. */
  readonly scope: string
  /** The value of the rule's metadata entry, or else the message id. */
  readonly key: string
  readonly payload: string
  /** The message id. It replaces `key` if the command has inherited that from one of its `ancestors`. */
  readonly id: string
  /** The marks in the command's correlation metadata. */
  readonly ancestors: readonly string[]
}

/** `attempt` is a random number. For a new attempt it is part of the mark, and a receipt has that of the attempt which has stored it. */
export type CommandStatus =
  | { readonly is: 'new'; readonly attempt: number; readonly mark: string }
  | { readonly is: 'applied'; readonly attempt: number; readonly firstToken: number }
  | { readonly is: 'refused'; readonly code: ErrorCode; readonly message: string }

export interface CommandReceipts {
  /** Looks for a command's receipt, linearizably. The lookups of a context settle in order. Rejects if no leader responds in time. */
  lookUp(context: string, command: CommandLookup): Promise<CommandStatus>
}

export const CommandReceipts = token<CommandReceipts>('wire/CommandReceipts@1')
