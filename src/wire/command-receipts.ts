// What the command router asks a context's leader about idempotent commands (ADR 61). Nodes exchange these objects as JSON.

import { crc32 } from 'node:zlib'
import { token } from '../kernel/index.js'
import type { CallRights } from './access/call-rights.js'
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

/**
 * The metadata entry in which a mark travels as Jaeger baggage. Axon Framework's tracing starter replaces `correlationId` with the context
 * of the handler's span, and that includes the baggage of the command.
 */
export const MARK_BAGGAGE_KEY = 'uberctx-myelin-mark'
/** Its value is `TRACE:SPAN:PARENT:FLAGS`. */
const TRACE_KEY = 'uber-trace-id'
const TracePart = { span: 1, parent: 2 } as const

type MetaData = ReadonlyMap<string, unknown>

/** Returns the baggage for a command with this metadata. It names the command's span, because baggage is inherited by all descendants. */
export function markAsBaggage(commandMetaData: MetaData, mark: string): string {
  return (spanId(commandMetaData, TracePart.span) ?? '') + MARK_SEPARATOR + mark
}

/** Returns the mark in an event's baggage, provided that the event comes from the span that has handled the marked command. */
export function markInBaggage(eventMetaData: MetaData): string | undefined {
  const baggage = eventMetaData.get(MARK_BAGGAGE_KEY)
  const parent = spanId(eventMetaData, TracePart.parent)
  return parent !== undefined && String(baggage).startsWith(parent + MARK_SEPARATOR)
    ? markOf(baggage)
    : undefined
}

/** Drops leading zeros, which only some versions of Jaeger write. The parent of a root span, 0, thus becomes empty. */
function spanId(metaData: MetaData, part: number): string | undefined {
  return /^0*([\da-f]{0,16})$/.exec(String(metaData.get(TRACE_KEY)).split(':', 3)[part] ?? '-')?.[1]
}

/** The owner of a receipt is a number below this. */
export const RECEIPT_OWNERS = 2 ** 20

/**
 * Returns the number under which a caller's receipts count towards its share, or 0 without access control. It outlasts a token. Two callers
 * with the same number, which is a chance of one in a million, merely have one share between them.
 */
export function receiptOwnerOf({ isIdentified, identity }: CallRights): number {
  return isIdentified ? crc32(identity.id) % RECEIPT_OWNERS || 1 : 0
}

/** Identifies a command. Everything that a client has chosen is hashed, which bounds its size. */
export interface CommandLookup {
  /** The caller and the name of the command. */
  readonly scope: string
  /** The value that the rule names as the key, or else the message id. */
  readonly key: string
  readonly payload: string
  /** The message id. It replaces `key` if the command has inherited that from one of its `ancestors`. */
  readonly id: string
  /** The marks in the command's correlation metadata. */
  readonly ancestors: readonly string[]
  /** The `receiptOwnerOf` the sender. Release 0.5 does not send it. */
  readonly owner?: number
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
