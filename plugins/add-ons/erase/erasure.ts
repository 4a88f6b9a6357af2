/**
 * An erasure is a transformation that deletes or masks events. It keeps no state outside the server: the description of the transformation
 * identifies its tokens and fields, and its sequence says how many of its changes are stored.
 */
import { createHash } from 'node:crypto'
import { responsesOf } from '../../../src/cli/commands/admin/grpc-connection.js'
import type { Progress } from '../../../src/cli/progress.js'
import { type Client, rpcs } from '../../../src/client/index.js'
import {
  type Transformation,
  TransformationState,
  TransformRequest
} from '../../../src/wire/generated/event.js'
import { encodeMessage, eventWithToken, wrapMessage } from '../../../src/wire/index.js'
import type { Field } from './fields.js'
import { fetchEncryptionRules } from './identifiers.js'
import { maskEvent } from './masking.js'
import { readForMasking } from './stored-events.js'

const service = rpcs.EventTransformationService
const DESCRIPTION = /^myelin erase: (\d+) events, tokens [0-9a-f]+( \(for an application\))?$/
/** The field number of `TransformRequest.replace_event`, whose message has the layout of an `EventWithToken`. */
const REPLACE_EVENT_FIELD = 3
/** Takes encoded requests, because the codecs would round large numbers in the metadata of a replacement. */
const TRANSFORM_EVENTS = {
  ...service.TransformEvents,
  request: {
    encode: (request: Buffer) => ({ finish: () => request }),
    decode: (bytes: Uint8Array) => Buffer.from(bytes)
  }
}

/** The changes of one transformation. Without fields, the events are erased as a whole. */
export interface Changes {
  readonly tokens: readonly number[]
  readonly fields: readonly Field[]
  /** Whether `PersonalData.Erase` makes them, rather than the command. */
  readonly isByService?: boolean | undefined
}

/** Returns the newest transformation that has not been cancelled. */
export async function newestTransformation(
  client: Client,
  signal?: AbortSignal
): Promise<Transformation | undefined> {
  for await (const each of client.call(service.Transformations, [{}], { signal }))
    if (each.state !== TransformationState.CANCELLED) return each
  return undefined
}

export function isErasure({ description }: Transformation): boolean {
  return DESCRIPTION.test(description)
}

function isByService({ description }: Transformation): boolean {
  return DESCRIPTION.exec(description)?.[2] !== undefined
}

/** Returns the tokens of an interrupted erasure, if `tokens` begins with them. Events that were appended since then come after them. */
export function resumedTokens(
  { description }: Transformation,
  { tokens, fields }: Changes
): number[] | undefined {
  const prefix = tokens.slice(0, Number(DESCRIPTION.exec(description)?.[1]))
  return describe({ tokens: prefix, fields }) === description ? prefix : undefined
}

/** Stores the changes in a new transformation, or the remaining ones in an open one, and returns its id. No event changes yet. */
export async function prepareErasure(
  client: Client,
  changes: Changes,
  progress: Progress,
  signal: AbortSignal
): Promise<string> {
  const { tokens, fields } = changes
  const description = describe(changes)
  const rules = fields.length > 0 ? await fetchEncryptionRules(client) : []
  const newest = await newestTransformation(client, signal)
  const resumed =
    newest?.state === TransformationState.ACTIVE && newest.description === description ? newest : undefined
  const start = () => responsesOf(client.call(service.StartTransformation, [{ description }], { signal }))
  const transformationId = resumed?.transformationId ?? (await start())[0]!
  let sequence = (resumed?.sequence ?? -1) + 1
  const remaining = tokens.slice(sequence)
  const encode = (request?: TransformRequest['request']) =>
    encodeMessage(TransformRequest, { transformationId, sequence: sequence++, request })
  async function* requests() {
    if (fields.length === 0)
      for (const token of remaining) yield encode({ $case: 'deleteEvent', value: { token } })
    else
      for await (const { token, event, identity } of readForMasking(
        client,
        remaining,
        rules,
        undefined,
        signal
      )) {
        const masked = maskEvent(event, fields, identity)
        if (masked === undefined)
          throw new Error(`Event ${token} can no longer be read. Check "myelin plugins"`)
        yield Buffer.concat([
          encode(),
          wrapMessage(REPLACE_EVENT_FIELD, eventWithToken(token, masked.event ?? event))
        ])
      }
  }
  if (remaining.length > 0)
    for await (const stored of client.call(TRANSFORM_EVENTS, requests(), { signal }))
      progress.update(stored.sequence + 1, tokens.length)
  return transformationId.id
}

/** Starts rewriting the events, unless that has begun. It cannot be undone. The server refuses unless it has stored exactly `count` changes. */
export async function applyErasure(
  client: Client,
  id: string,
  count: number,
  signal: AbortSignal
): Promise<void> {
  const newest = await newestTransformation(client, signal)
  if (newest?.transformationId?.id === id && newest.state !== TransformationState.ACTIVE) return
  const request = { transformationId: { id }, lastSequence: count - 1 }
  await responsesOf(client.call(service.ApplyTransformation, [request], { signal }))
}

export async function cancelErasure(client: Client, id: string): Promise<void> {
  await responsesOf(client.call(service.CancelTransformation, [{ id }]))
}

/** Cancels an open erasure of `PersonalData.Erase`. Never touches a transformation that somebody else has opened. */
export async function cancelOpenErasure(client: Client): Promise<void> {
  const newest = await newestTransformation(client)
  if (newest?.state === TransformationState.ACTIVE && isByService(newest))
    await cancelErasure(client, newest.transformationId!.id)
}

/** Tells every member to remove its remaining copies of the old content. */
export async function startCompaction(client: Client, signal: AbortSignal): Promise<void> {
  await responsesOf(client.call(service.Compact, [{}], { signal }))
}

/** The description is stored for ever, so it reveals neither the aggregate nor the conditions. */
function describe({ tokens, fields, isByService }: Changes): string {
  const hash = createHash('sha256').update(Float64Array.from(tokens))
  const digest = hash.update(fields.map(({ text }) => text).join('\n')).digest('hex')
  return `myelin erase: ${tokens.length} events, tokens ${digest.slice(0, 32)}${isByService ? ' (for an application)' : ''}`
}
