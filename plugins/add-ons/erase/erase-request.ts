/** Serves one request of `PersonalData.Erase` (erasure.proto), with the steps of the command but without anybody to ask. */
import { Progress } from '../../../src/cli/progress.js'
import type { Client } from '../../../src/client/index.js'
import { type Clock, formatList, type Reservation, sleep } from '../../../src/kernel/index.js'
import type { EraseRequest, EraseResponse } from '../../../src/wire/generated/erasure.js'
import { TransformationState } from '../../../src/wire/generated/event.js'
import { overloadError, ServerError } from '../../../src/wire/index.js'
import { findCopies } from './copies.js'
import { DeclaredMasking } from './declared.js'
import { cancelErasure, isByService, newestTransformation, startCompaction } from './erasure.js'
import { Execution, POLL_INTERVAL_MS } from './execution.js'
import { fetchEncryptionRules } from './identifiers.js'
import { Scanner } from './selection.js'
import { selectMasked } from './stored-events.js'

const EVENTS_MAX = 100_000
const REMAINING_MAX = 100
const SILENT = new Progress({ showStatus() {} }, '', '')

interface Deps {
  readonly client: Client
  readonly clock: Clock
  readonly memory: Reservation
  readonly signal: AbortSignal
}

/** The caller must not run two requests in one context at a time. */
export async function eraseDeclared(request: EraseRequest, deps: Deps): Promise<EraseResponse> {
  const { client, signal } = deps
  // While events are being rewritten, a read would see a mix of old and new ones.
  await awaitApplied(deps)
  const { findings, masking } = await plan(request, deps)
  const { selection, copies, search } = findings
  const count = selection.tokens.length + copies.scheduled.length
  if (!request.isPreview) {
    const execution = new Execution({
      client,
      signal,
      fields: masking.fields,
      isByService: true,
      progress: () => SILENT,
      awaitApplied: () => awaitApplied(deps),
      mayBeCompacted: async () => true
    })
    // A node that was killed leaves its erasure open, which would block all others. Whoever requested it got no reply, and will repeat it.
    await cancelOpenErasure(client)
    if (count > 0) {
      await execution.erase(findings).catch(async (error: unknown) => {
        await cancelOpenErasure(client).catch(() => {})
        throw error
      })
      // If another transformation has begun, the leader compacts later by itself.
      await startCompaction(client, signal).catch(() => {})
    }
    // Also if nothing is left to mask, because an earlier attempt may have failed at this step.
    const found = masking.fields.filter(field => masking.counts.get(field)! > 0)
    if (count + selection.erasedTokens.length > 0) await execution.notify(findings, found)
  }
  const late = Array.from(masking.undeclared, version => `a scheduled event ${version}`)
  return {
    count,
    marker: await client.events.head(),
    remaining: [...masking.remainders, ...late, ...search.remaining].slice(0, REMAINING_MAX),
    sample: request.isPreview ? masking.sample : []
  }
}

async function plan(request: EraseRequest, { client, memory, signal }: Deps) {
  const masking = new DeclaredMasking(request, await fetchEncryptionRules(client))
  const scanner = await Scanner.open(client, SILENT)
  const tokens = await scanner.findTagged(request.tagKey, request.tagValue, EVENTS_MAX + 1)
  if (tokens.length > EVENTS_MAX)
    throw refusal(`more than ${EVENTS_MAX} events have the tag. Use "myelin erase"`)
  const selection = await selectMasked(client, tokens, masking, SILENT)
  if (selection.skippedTokens.length > 0)
    throw refusal(
      `the event at position ${selection.skippedTokens[0]} is not JSON, or is encrypted while the plugin encryption is not active. Activate the plugin, or use "myelin erase"`
    )
  const search = {
    subject: masking.subject,
    aggregates: selection.aggregates,
    masking,
    keepsSnapshots: false,
    hasLostEvents: scanner.firstToken > 0,
    remaining: new Set<string>(),
    hold(bytes: number) {
      if (!memory.fits(bytes)) throw overloadError(memory, bytes)
      memory.charge(bytes)
    }
  }
  const copies = await findCopies(client, search, SILENT, signal)
  if (masking.undeclared.size > 0)
    throw refusal(
      `no definition says which fields are personal in ${formatList([...masking.undeclared])}. Pass the newest definition of each event with the tag, or the name of a type that has no personal fields`
    )
  return { findings: { selection, copies, search }, masking }
}

function refusal(reason: string): ServerError {
  return new ServerError('AXONIQ-2311', `Nothing was erased, because ${reason}`)
}

async function awaitApplied({ client, clock, signal }: Deps): Promise<void> {
  while ((await newestTransformation(client, signal))?.state === TransformationState.APPLYING)
    await sleep(clock, POLL_INTERVAL_MS, signal)
}

/** Never touches a transformation that somebody else has opened. */
async function cancelOpenErasure(client: Client): Promise<void> {
  const newest = await newestTransformation(client)
  if (newest?.state === TransformationState.ACTIVE && isByService(newest))
    await cancelErasure(client, newest.transformationId!.id)
}
