import type { State } from '../../state.js'
import { Choice } from '../parts/form.js'
import { Missing } from '../parts/layout.js'
import { go, route } from '../route.js'

/** The context that the link names, else `default`, else the first one. Undefined: the user cannot read events there. */
export function chosenContext(state: State): string | undefined {
  const all = readable(state)
  const { context } = route.value.parameters
  return all.find(name => name === (context ?? 'default')) ?? (context === undefined ? all[0] : undefined)
}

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
      what={`context ${route.value.parameters.context ?? ''} to read`}
      why="Somebody may have deleted it, or you may lack the role READ_EVENTS in it."
      back="contexts"
    />
  )
}

function readable({ contexts }: State): string[] {
  return contexts.filter(row => row.mayReadEvents).map(row => row.name)
}
