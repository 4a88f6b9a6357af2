import { effect } from '@preact/signals'
import { useEffect, useState } from 'preact/hooks'
import { isHidden, readServerEvents } from '../server.js'

const ROWS_MAX = 10_000
const DRAW_MS = 200
/** Identifies this tab. When a search starts, the server cancels the previous search that used the same token. */
const CLIENT_TOKEN = crypto.getRandomValues(new Uint32Array(4)).join('-')

type Value = string | number | boolean | null

export interface SearchResultRow {
  readonly idValues: readonly Value[]
  readonly sortValues?: readonly Value[]
  readonly value: Readonly<Record<string, Value>>
  readonly deleted?: boolean
}

export interface SearchResults {
  readonly columns: readonly string[]
  /** Sorted by `sortValues`, in descending order. */
  readonly rows: readonly SearchResultRow[]
  /** `following` means that all stored events have been searched and the stream is still open. */
  readonly phase: 'searching' | 'following' | 'ended'
  readonly error?: string
}

const INITIAL_RESULTS: SearchResults = { columns: [], rows: [], phase: 'searching' }

/**
 * Runs `/v1/search` with the given URL parameters until the component unmounts or `isStopped` is set. A live search occupies one of the
 * node's few search slots, so it stops while its tab is hidden and restarts when the tab is visible again.
 */
export function useSearch(
  parameters: string,
  { isLive, isStopped }: { isLive: boolean; isStopped: boolean }
): SearchResults {
  const [results, setResults] = useState(INITIAL_RESULTS)
  useEffect(
    () =>
      // Use a signal effect, because component effects are deferred in a hidden tab.
      effect(() => {
        const controller = new AbortController()
        if (!isStopped && !(isLive && isHidden.value))
          void search(`${parameters}&liveupdates=${isLive}`, controller, setResults)
        return () => controller.abort()
      }),
    [parameters, isLive, isStopped]
  )
  return results
}

async function search(
  parameters: string,
  controller: AbortController,
  show: (results: SearchResults) => void
): Promise<void> {
  const rows = new Map<string, SearchResultRow>()
  let results = INITIAL_RESULTS
  let timer: number | undefined
  const draw = () => {
    clearTimeout(timer)
    timer = undefined
    show({ ...results, rows: [...rows.values()].sort(descending) })
  }
  try {
    for await (const { event: name, data } of readServerEvents(
      `v1/search?${parameters}&clientToken=${CLIENT_TOKEN}`,
      controller.signal
    )) {
      if (name === 'error') throw new Error(data)
      if (name === 'metadata') results = { ...results, columns: JSON.parse(data) }
      if (name === 'done') results = { ...results, phase: 'following' }
      if (name === 'row') applyRow(rows, JSON.parse(data, exactIntegers))
      timer ??= setTimeout(draw, DRAW_MS)
    }
    if (results.phase === 'searching')
      throw new Error(
        'The search ended before all events were read. Narrow the query, for example with "last hour".'
      )
  } catch (error) {
    if (!controller.signal.aborted) results = { ...results, error: (error as Error).message }
  }
  controller.abort()
  results = { ...results, phase: 'ended' }
  draw()
}

function applyRow(rows: Map<string, SearchResultRow>, row: SearchResultRow): void {
  const id = JSON.stringify(row.idValues)
  if (row.deleted) rows.delete(id)
  else rows.set(id, row)
  if (rows.size > ROWS_MAX)
    throw new Error(`The dashboard can show at most ${ROWS_MAX} rows. Lower the limit of the query.`)
}

/** A JSON reviver that preserves integers beyond 2^53 as strings. */
function exactIntegers(_key: string, value: unknown, context?: { source?: string }): unknown {
  return Number.isInteger(value) && !Number.isSafeInteger(value) ? (context?.source ?? value) : value
}

function descending(
  { sortValues: one = [] }: SearchResultRow,
  { sortValues: other = [] }: SearchResultRow
): number {
  const at = one.findIndex((value, i) => value !== other[i])
  if (at < 0) return 0
  return (one[at] ?? '') < (other[at] ?? '') ? 1 : -1
}
