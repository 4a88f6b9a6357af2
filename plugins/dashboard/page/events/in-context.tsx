import type { State } from '../../state.js'
import { Choice } from '../parts/form.js'
import { Missing } from '../parts/layout.js'
import { go, route } from '../route.js'

/** Returns the context named in the URL, or else `default` or the first readable one. Undefined if the user cannot read its events. */
export function chosenContext(state: State): string | undefined {
  const all = readable(state)
  const { context } = route.value.parameters
  return all.find(name => name === (context ?? 'default')) ?? (context === undefined ? all[0] : undefined)
}

/** A drop-down list of the contexts whose events the user may read. */
export function ContextChoice({ state }: { state: State }) {
  const chosen = chosenContext(state)
  const { view, parameters } = route.value
  return (
    <Choice
      key={chosen}
      label="Context"
      name="context"
      options={readable(state)}
      initial={chosen}
      onChoice={context => go(view, { context, query: parameters.query })}
    />
  )
}

export function NoContext() {
  return (
    <Missing
      what={`Context ${route.value.parameters.context ?? ''}`}
      why="It may have been deleted, or you may lack the READ_EVENTS role in it."
      back="contexts"
    />
  )
}

function readable({ contexts }: State): string[] {
  return contexts.filter(row => row.mayReadEvents).map(row => row.name)
}
