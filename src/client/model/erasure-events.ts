/** The events that `Events.erase` appends, as `myelin erase` and `myelin shred` do with `--notify`, for projections that hold copies of personal data. */
import type { EventReader } from './event.js'

/** `tag` or `aggregate` says whose events were selected, unless a search was used. `fields` is empty if whole events were erased. */
export const Erased = readerOf<
  {
    readonly tag?: { readonly key: string; readonly value: string }
    readonly aggregate?: string
    readonly fields: readonly string[]
    readonly positions: readonly number[]
  },
  'myelin.Erased'
>('myelin.Erased')

export const Shredded = readerOf<{ readonly subject: string }, 'myelin.Shredded'>('myelin.Shredded')

function readerOf<Data, Type extends string>(type: Type): EventReader<Data, Type> {
  return { type, parse: ({ data }) => data as Data }
}
