/** Carries out an erasure that has been planned, for the command and for the service. Every step is safe to repeat. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Progress } from '../../../src/cli/progress.js'
import { type Client, isTransient, MyelinError } from '../../../src/client/index.js'
import { eraseCopies, findCopies } from './copies.js'
import { applyErasure, type Changes, prepareErasure } from './erasure.js'
import type { Field } from './fields.js'
import type { Findings } from './preview.js'

export const POLL_INTERVAL_MS = 200
/** How long a step is repeated after a lost connection or a change of leader. */
const RETRY_MS = 30_000
const POSITIONS_PER_NOTICE = 1000

export class Execution {
  constructor(
    private readonly deps: Omit<Changes, 'tokens'> & {
      readonly client: Client
      readonly signal: AbortSignal
      progress(label: string, unit: string): Progress
      awaitApplied(id: string): Promise<void>
      /** Returns whether a compaction may have begun since the transformation. */
      mayBeCompacted(id: string): Promise<boolean>
    }
  ) {}

  /** Erases the events and their copies, and returns the id of the last transformation. `resumed` are the tokens of an open one. */
  async erase(findings: Findings, resumed?: readonly number[]): Promise<string> {
    const { selection, search } = findings
    const { client, signal } = this.deps
    // Even an erasure of copies alone gets a transformation, which records it and lets the members report their progress.
    let id = await this.#transform(resumed ?? selection.tokens, findings)
    if (resumed !== undefined && resumed.length < selection.tokens.length)
      id = await this.#transform(selection.tokens.slice(resumed.length))

    // Applications may have made new copies of the old content in the meantime.
    const progress = this.deps.progress('Erasing', 'copies')
    const late = await retrying(() => findCopies(client, search, progress, signal), signal)
    if (late.snapshotCount + late.scheduled.length === 0) return id
    await retrying(() => eraseCopies(client, late, search, progress, signal), signal)
    // A compaction that began earlier does not cover them, yet it would complete the record.
    return (await this.deps.mayBeCompacted(id)) ? this.#transform([]) : id
  }

  /** Appends the events `myelin.Erased`. They have no tags and no aggregate, so they belong to no entity. */
  async notify({ selection, search: { subject } }: Findings, fields: readonly Field[]): Promise<void> {
    const { client, signal } = this.deps
    const common = {
      ...(subject?.key === undefined
        ? { aggregate: subject?.id }
        : { tag: { key: subject.key, value: subject.id } }),
      fields: [...new Set(fields.map(({ text }) => text))]
    }
    const positions = [...selection.tokens, ...selection.erasedTokens].sort((a, b) => a - b)
    do {
      const data = { ...common, positions: positions.splice(0, POSITIONS_PER_NOTICE) }
      await retrying(() => client.events.append([{ type: 'myelin.Erased', data }], { signal }), signal)
    } while (positions.length > 0)
  }

  async #transform(tokens: readonly number[], findings?: Findings): Promise<string> {
    const { client, fields, isByService, signal, progress, awaitApplied } = this.deps
    const preparing = progress('Preparing', 'events')
    const changes = { tokens, fields, isByService }
    const id = await retrying(() => prepareErasure(client, changes, preparing, signal), signal)
    // Copies go first. Once the events are erased, a repeated run would no longer know their aggregates and values.
    const erasing = progress('Erasing', 'copies')
    if (findings)
      await retrying(() => eraseCopies(client, findings.copies, findings.search, erasing, signal), signal)
    await retrying(() => applyErasure(client, id, tokens.length, signal), signal)
    await retrying(() => awaitApplied(id), signal)
    return id
  }
}

/** Repeats a step that a lost connection or a change of leader has interrupted. The step must be safe to repeat. */
export async function retrying<T>(step: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  let endMs: number | undefined
  for (;;) {
    try {
      return await step()
    } catch (error) {
      endMs ??= performance.now() + RETRY_MS
      const isUnknown = error instanceof MyelinError && error.code === 'AXONIQ-10003'
      if (!(isTransient(error) || isUnknown) || performance.now() >= endMs) throw error
      await delay(POLL_INTERVAL_MS, undefined, { signal })
    }
  }
}
