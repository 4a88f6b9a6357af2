import type { Values } from '../parts/form.js'

export function PreserveField({ noun }: { noun: string }) {
  return (
    <label class="check">
      <input type="checkbox" name="preserve" />
      Preserve the event store instead: the files stay, and are used again if the {noun} comes back
    </label>
  )
}

/** The query of a removal whose form has a `PreserveField`. */
export function preserveQuery(values: Values): string {
  return 'preserve' in values ? '?preserveEventStore=true' : ''
}
