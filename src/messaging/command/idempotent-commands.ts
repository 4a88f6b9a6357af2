import { hash } from 'node:crypto'
import { LRUCache } from 'lru-cache'
import { reasonOf, retainableSlice } from '../../kernel/index.js'
import { CommandResponse } from '../../wire/generated/command.js'
import type { ServerCall } from '../../wire/grpc/index.js'
import {
  type CommandLookup,
  type CommandReceipts,
  type CommandStatus,
  encodeMessage,
  LastFields,
  MARK_BAGGAGE_KEY,
  MARK_SEPARATOR,
  markAsBaggage,
  markOf,
  overloadError,
  receiptOwnerOf,
  scanRequestMetaData,
  scanResponse,
  withEmbeddedMessage,
  withMetaDataText
} from '../../wire/index.js'
import { truncate } from '../client-text.js'
import { encodeErrorResponse, type MessageFailure } from '../handlers/error-response.js'
import { readCommand } from '../handlers/message-checks.js'
import { type IdempotencyRule, idempotencyRuleFor, ORIGIN_KEYS, type Rules } from '../rules.js'
import type { CommandRouter } from './command-router.js'
import { payloadKey } from './payload-key.js'
import type { PendingCommand } from './pending-command.js'
import { ProtectionMonitor } from './protection-monitor.js'

/** Field numbers of `Command.message_identifier` and `CommandResponse.request_identifier`. */
const IdField = { command: 1, response: 7 } as const
/** Protobuf tags of `Command.payload` and `SerializedObject.data`. */
const PAYLOAD_TAG = 34
const DATA_TAG = 26
const BAGGAGE_KEY_BYTES = Buffer.from(MARK_BAGGAGE_KEY)
/** Estimated memory of a call and its promises, which outlive a cancellation. */
const REQUEST_BYTES = 8 * 1024
/** A response may hold personal data, so it is not kept for long. */
const RESPONSE_CACHE = { ttl: 60_000, maxSize: 8 * 1024 * 1024, maxEntrySize: 16 * 1024 }
const CACHE_ENTRY_BYTES = 512
/** Leaves room for the mark within the limit on a message id. */
const ID_CHARACTERS_MAX = 900

interface IdempotentCommandDeps {
  readonly commands: CommandRouter
  readonly rules: (context: string) => Rules
  readonly receipts: () => CommandReceipts
  readonly randomId: () => string
}

interface Request {
  readonly context: string
  readonly name: string
  readonly id: string
  readonly command: Buffer
  readonly rule: IdempotencyRule
  readonly lookup: CommandLookup
  /** Whether the rule names a key that the command does not have. */
  readonly lacksKey: boolean
}

/**
 * Dispatches the commands that an idempotency rule names (ADR 61). Each attempt is delivered under a marked id, which the handler copies
 * into its events, and the event store lets only one attempt store any. So the guarantee does not depend on the state that is kept here.
 */
export class IdempotentCommands {
  readonly monitor = new ProtectionMonitor()
  /** The attempts that this node is dispatching, which a retry joins. */
  readonly #running = new Map<string, Promise<Buffer>>()
  /** Recent successful responses in latin1, by context and attempt. Unlike a small buffer, a string retains no other memory. */
  readonly #responses = new LRUCache<string, string>({
    ...RESPONSE_CACHE,
    sizeCalculation: response => CACHE_ENTRY_BYTES + response.length,
    ttlAutopurge: true
  })

  constructor(private readonly deps: IdempotentCommandDeps) {}

  /**
   * Dispatches a `Command`, and resolves with its `CommandResponse`. Returns undefined if no rule names it. `received` is the command before
   * its interception. Throws like `readCommand`, and AXONIQ-1900 if the caller has no memory left.
   */
  dispatch(
    call: Pick<ServerCall, 'context' | 'rights' | 'memory'>,
    command: Buffer,
    received: Buffer
  ): Promise<Buffer> | undefined {
    const { context, rights } = call
    const rules = this.deps.rules(context)
    if (rules.idempotency.length === 0) return undefined
    const { name, messageIdentifier: id } = readCommand(command)
    const rule = idempotencyRuleFor(rules, name)
    if (rule === undefined) return undefined
    const payload = new LastFields(received).bytes(PAYLOAD_TAG)
    const { key, ancestors } = readKey(command, payload, rule)
    // Commands without an id are not retries of each other.
    const idDigest = digest(id || this.deps.randomId())
    const lookup = {
      scope: digest(JSON.stringify([rights.identity.id, name])),
      key: key ? digest(key) : idDigest,
      id: idDigest,
      payload: digest(payload),
      ancestors,
      owner: receiptOwnerOf(rights)
    }
    const bytes = REQUEST_BYTES + 2 * command.length
    if (!call.memory.fits(bytes)) throw overloadError(call.memory, bytes)
    const memory = call.memory.fork()
    memory.charge(bytes)
    return this.#join({
      context,
      name,
      id,
      command: retainableSlice(command),
      rule,
      lookup,
      lacksKey: rule.key !== undefined && !key
    })
      .then(response => withEmbeddedMessage(response, IdField.response, Buffer.from(id)))
      .finally(() => memory.close())
  }

  /** Returns a command that no rule names without the mark that it has inherited as baggage, for which its events could pass. */
  withoutMark(context: string, command: Buffer): Buffer {
    const mayHaveMark = this.deps.rules(context).idempotency.length > 0 && command.includes(BAGGAGE_KEY_BYTES)
    return mayHaveMark && scanRequestMetaData(command).has(MARK_BAGGAGE_KEY)
      ? withMetaDataText(command, MARK_BAGGAGE_KEY, '')
      : command
  }

  #join(request: Request): Promise<Buffer> {
    const { scope, key, id, payload, ancestors } = request.lookup
    // Only the leader can tell whether a command with ancestors has a key of its own.
    const identity = [request.context, scope, key, payload, ancestors.length > 0 ? id : ''].join()
    const attempt =
      this.#running.get(identity) ?? this.#attempt(request).finally(() => this.#running.delete(identity))
    this.#running.set(identity, attempt)
    return attempt
  }

  async #attempt(request: Request): Promise<Buffer> {
    const { context, name, id, command } = request
    let status: CommandStatus
    let pending: PendingCommand | undefined
    let response: Buffer
    try {
      status = await this.#lookUp(request)
      if (status.is !== 'new') return this.#respond(request, status)
      const marked = withMark(command, id, status.mark)
      response = await new Promise(resolve => {
        pending = this.deps.commands.context(context).dispatch(marked, resolve)
      })
    } catch (error) {
      return this.#fail(request, {
        code: 'AXONIQ-4003',
        message: `This attempt of ${name} was not delivered, and can be retried. ${reasonOf(error)}`
      })
    }
    if (scanResponse(response).isError) return this.#settle(request, status.attempt, response)
    if (response.length < RESPONSE_CACHE.maxEntrySize)
      this.#responses.set(`${context} ${status.attempt}`, response.toString('latin1'))
    const hasReceipt = async () => (await this.#lookUp(request)).is === 'applied'
    if (pending?.handler) await this.monitor.succeeded(pending.handler, request, hasReceipt)
    return response
  }

  /** Returns the response to an attempt that has failed, possibly because another attempt has been applied. */
  async #settle(request: Request, attempt: number, failure: Buffer): Promise<Buffer> {
    try {
      const status = await this.#lookUp(request)
      // The attempt's own receipt proves only its first transaction, so it does not turn the failure into a success.
      return status.is === 'applied' && status.attempt !== attempt ? this.#respond(request, status) : failure
    } catch (error) {
      const message = `Outcome unknown: an attempt of ${request.name} has failed, and its receipt could not be looked up (${reasonOf(error)}). Retry it with the same id or key`
      return this.#fail(request, { code: 'AXONIQ-10003', message })
    }
  }

  #respond(request: Request, status: Exclude<CommandStatus, { is: 'new' }>): Buffer {
    if (status.is === 'refused') return this.#fail(request, status)
    const known = this.#responses.get(`${request.context} ${status.attempt}`)
    if (known !== undefined) return Buffer.from(known, 'latin1')
    if (request.rule.onDuplicate === 'fail')
      return this.#fail(request, {
        code: 'AXONIQ-4005',
        message: `${request.name} has already been applied at token ${status.firstToken}. Do not retry it`
      })
    return encodeMessage(CommandResponse, {
      ...CommandResponse.decode(Buffer.alloc(0)),
      messageIdentifier: this.deps.randomId(),
      metaData: { 'myelin-duplicate-of': { data: { $case: 'textValue', value: String(status.firstToken) } } }
    })
  }

  #lookUp({ context, lookup }: Request): Promise<CommandStatus> {
    return this.deps.receipts().lookUp(context, lookup)
  }

  #fail({ context, name, id }: Request, failure: MessageFailure): Buffer {
    this.deps.commands.stats.failed(context, 'command', name, failure)
    return encodeErrorResponse(this.deps.randomId(), id, failure)
  }
}

/** Decoded metadata can be many times larger than the command. Inside `dispatch`, closures would retain it until the response. */
function readKey(command: Buffer, payload: Buffer, { key }: IdempotencyRule) {
  // Correlation data does not reach a payload, so such a key is never inherited by accident.
  if (key !== undefined && 'path' in key)
    return { key: payloadKey(new LastFields(payload).text(DATA_TAG), key.path), ancestors: [] }
  // Axon Framework 4 sends a UUID as a binary value.
  const metaData = scanRequestMetaData(command, 'latin1')
  return {
    key: key && metaData.get(key.entry),
    ancestors: [...ORIGIN_KEYS, MARK_BAGGAGE_KEY].flatMap(origin => markOf(metaData.get(origin)) ?? [])
  }
}

/** Adds the mark in both ways in which a handler may pass it on to its events. Nothing shows beforehand which of them it uses. */
function withMark(command: Buffer, id: string, mark: string): Buffer {
  const markedId = truncate(id, ID_CHARACTERS_MAX) + MARK_SEPARATOR + mark
  return withMetaDataText(
    withEmbeddedMessage(command, IdField.command, Buffer.from(markedId)),
    MARK_BAGGAGE_KEY,
    markAsBaggage(scanRequestMetaData(command), mark)
  )
}

function digest(data: string | Buffer): string {
  return hash('sha256', data, 'base64')
}
