import type { FormValues } from '../components/form.js'

/** The checkbox for preserving the event store when a context or member is removed. */
export function PreserveStoreField({ noun }: { noun: string }) {
  return (
    <label class="check">
      <input type="checkbox" name="preserve" />
      Preserve the event store: keep the files, and reuse them if the {noun} is added again
    </label>
  )
}

/** Returns the URL for a removal whose form has a `PreserveStoreField`. */
export function withPreserveQuery(path: string, values: FormValues): string {
  return 'preserve' in values ? `${path}${path.includes('?') ? '&' : '?'}preserveEventStore=true` : path
}
