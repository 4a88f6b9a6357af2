/** Serves one request of `PersonalData.Erase` (erasure.proto), with the steps of the command but without anybody to ask. */
import { setTimeout as delay } from 'node:timers/promises'
import { Progress } from '../../../src/cli/progress.js'
import type { Client } from '../../../src/client/index.js'
import { formatList } from '../../../src/kernel/index.js'
import type { EraseRequest, EraseResponse } from '../../../src/wire/generated/erasure.js'
import { TransformationState } from '../../../src/wire/generated/event.js'
import { ServerError } from '../../../src/wire/index.js'
import { Copies, findCopies } from './copies.js'
import { DeclaredMasking } from './declared.js'
import { cancelOpenErasure, newestTransformation, startCompaction } from './erasure.js'
import { Execution, POLL_INTERVAL_MS } from './execution.js'
import { fetchEncryptionRules } from './identifiers.js'
import type { Findings } from './preview.js'
import { Scanner } from './selection.js'
import { selectMasked } from './stored-events.js'

const EVENTS_MAX = 100_000
const REMAINING_MAX = 100
/** An application that goes on appending personal data must not keep the erasure running. */
const ROUNDS_MAX = 3
const LATE = 'which was added during the erasure'
const SILENT = new Progress({ showStatus() {} }, '', '')

interface Deps {
  readonly client: Client
  readonly signal: AbortSignal
  /** Accounts for the memory of an event that is kept until the end. */
  hold(bytes: number): void
}

/** The caller must not run two requests in one context at a time. */
export async function eraseDeclared(request: EraseRequest, deps: Deps): Promise<EraseResponse> {
  const { client, signal } = deps
  const { tagKey, tagValue, isPreview } = request
  // While events are being rewritten, a read would see a mix of old and new ones.
  await awaitApplied(deps)
  let scanner = await Scanner.open(client, SILENT)
  let findings = await plan(request, scanner, deps)
  const { masking, remaining } = findings.search
  let count = 0
  // A scheduled event that falls due is no longer among the copies, and was not yet among the events. So each round ends with a new search.
  for (let round = 1; ; round++) {
    if (!isPreview) await carryOut(findings, deps)
    count += countChanges(findings)
    scanner = await scanner.resume()
    const tokens = await scanner.findTagged(tagKey, tagValue, EVENTS_MAX)
    const selection = await selectMasked(client, tokens, masking, SILENT)
    const isLast = round === ROUNDS_MAX || selection.tokens.length === 0
    if (!isPreview)
      for (const token of [...selection.skippedTokens, ...(isLast ? selection.tokens : [])])
        remaining.add(`the event at position ${token}, ${LATE}`)
    if (isLast) break
    // `Execution` looks for their copies once it has masked the events.
    const search = { ...findings.search, aggregates: selection.aggregates }
    findings = { selection, copies: new Copies(), search }
  }
  // If another transformation has begun, the leader compacts later by itself.
  if (!isPreview && count > 0) await startCompaction(client, signal).catch(() => {})
  const undeclared = Array.from(masking.undeclared, version => `an event ${version}, ${LATE}`)
  return {
    count,
    marker: await client.events.head(),
    remaining: [...masking.remainders, ...undeclared, ...remaining].slice(0, REMAINING_MAX),
    sample: isPreview ? masking.sample : []
  }
}

async function carryOut(findings: Findings, deps: Deps): Promise<void> {
  const { client, signal } = deps
  const { fields, counts } = findings.search.masking!
  const execution = new Execution({
    client,
    signal,
    fields,
    isByService: true,
    progress: () => SILENT,
    awaitApplied: () => awaitApplied(deps),
    mayBeCompacted: async () => true
  })
  // A node that was killed leaves its erasure open, which would block all others. Whoever requested it got no reply, and will repeat it.
  await cancelOpenErasure(client)
  const hasWork = countChanges(findings) > 0
  if (hasWork) await execution.erase(findings)
  // Also if nothing is left to mask, because an earlier attempt may have failed at this step.
  const found = fields.filter(field => counts.get(field)! > 0)
  if (hasWork || findings.selection.erasedTokens.length > 0) await execution.notify(findings, found)
}

function countChanges({ selection, copies }: Findings): number {
  return selection.tokens.length + copies.scheduled.length - copies.unchanged.size
}

async function plan(request: EraseRequest, scanner: Scanner, { client, hold, signal }: Deps) {
  const masking = new DeclaredMasking(request, await fetchEncryptionRules(client), hold)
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
    requiresTag: true,
    hasLostEvents: scanner.firstToken > 0,
    remaining: new Set<string>(),
    hold
  }
  const copies = await findCopies(client, search, SILENT, signal)
  if (masking.undeclared.size > 0)
    throw refusal(
      `no definition says which fields are personal in ${formatList([...masking.undeclared])}. Pass the newest definition of each event with the tag, or the name of a type that has no personal fields`
    )
  return { selection, copies, search }
}

function refusal(reason: string): ServerError {
  return new ServerError('AXONIQ-2311', `Nothing was erased, because ${reason}`)
}

async function awaitApplied({ client, signal }: Deps): Promise<void> {
  while ((await newestTransformation(client, signal))?.state === TransformationState.APPLYING)
    await delay(POLL_INTERVAL_MS, undefined, { signal })
}
