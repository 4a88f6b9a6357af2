import { batch, effect, type ReadonlySignal, signal } from '@preact/signals'
import type { State } from '../state.js'
import { recordHistory } from './history.js'
import { fetchJson, isHidden, readServerEvents } from './server.js'

const POLL_MS = 5000
/** How long to wait for data. A stream can stay open without delivering anything if the node hangs or a proxy buffers it. */
const SILENCE_MS_MAX = 5000

/** The latest state, or undefined until the first state arrives. */
export const liveState = signal<State | undefined>(undefined)
/** The error that has made the state stale, or undefined while the node is responding. */
export const connectionError = signal<string | undefined>(undefined)

/** Keeps `liveState` up to date while the tab is visible. */
export function subscribeToState(wantsDetails: ReadonlySignal<boolean>): void {
  effect(() => {
    const stopped = new AbortController()
    if (!isHidden.value) void keepReading(`?details=${wantsDetails.value}`, stopped.signal)
    return () => stopped.abort()
  })
}

async function keepReading(query: string, stopped: AbortSignal): Promise<void> {
  while (!stopped.aborted) {
    const pause = new Promise(resolve => setTimeout(resolve, POLL_MS))
    await stream(query, stopped).catch(() => poll(query, stopped))
    await pause
  }
}

async function stream(query: string, stopped: AbortSignal): Promise<void> {
  const silent = new AbortController()
  const watch = () => setTimeout(() => silent.abort(), SILENCE_MS_MAX)
  let timer = watch()
  for await (const { data } of readServerEvents(
    `internal/dashboard/stream${query}`,
    AbortSignal.any([stopped, silent.signal])
  )) {
    clearTimeout(timer)
    timer = watch()
    show(JSON.parse(data))
  }
}

async function poll(query: string, stopped: AbortSignal): Promise<void> {
  try {
    const signal = AbortSignal.any([stopped, AbortSignal.timeout(SILENCE_MS_MAX)])
    show(await fetchJson(`internal/dashboard/state${query}`, signal))
  } catch (error) {
    if (!stopped.aborted) connectionError.value = (error as Error).message
  }
}

function show(state: State): void {
  batch(() => {
    recordHistory(state)
    liveState.value = state
    connectionError.value = undefined
  })
}
