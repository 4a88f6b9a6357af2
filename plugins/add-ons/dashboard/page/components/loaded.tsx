import type { ComponentChildren } from 'preact'
import { usePolledJson } from '../server.js'
import { ErrorMessage } from './layout.js'

/** Keeps the JSON at `path` up to date, and renders it with the function that is its child. Until then, it shows the progress or the error. */
export function Loaded<T>({ path, children }: { path: string; children: (value: T) => ComponentChildren }) {
  const { value, error } = usePolledJson<T>(path)
  if (error !== undefined) return <ErrorMessage message={error} />
  return value === undefined ? <p role="status">Loading…</p> : children(value)
}
