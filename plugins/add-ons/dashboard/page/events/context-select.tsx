import { effect, signal } from '@preact/signals'
import type { State } from '../../state.js'
import { Select } from '../components/form.js'
import { NotFound } from '../components/layout.js'
import { navigate, route } from '../route.js'

const KEY = 'myelin.context'
/** The context that this tab has shown last. */
const lastContext = signal(sessionStorage.getItem(KEY) ?? undefined)
effect(() => {
  const { view, parameters } = route.value
  const context = view === 'contexts' ? parameters.name : parameters.context
  if (context === undefined) return
  lastContext.value = context
  sessionStorage.setItem(KEY, context)
})

/** Returns the context that the navigation leads to: the last one shown, if the user may read its events. */
export function chosenContext(state: State): string | undefined {
  return readable(state).find(name => name === lastContext.value)
}

/**
 * Returns the context named in the URL. Falls back to `default`, then to the first readable context. Returns undefined if the user lacks
 * read access.
 */
export function selectedContext(state: State): string | undefined {
  const all = readable(state)
  const { context } = route.value.parameters
  return all.find(name => name === (context ?? 'default')) ?? (context === undefined ? all[0] : undefined)
}

/** A drop-down list of the contexts whose events the user may read. */
export function ContextSelect({ state }: { state: State }) {
  const selected = selectedContext(state)
  const { view, parameters } = route.value
  return (
    <Select
      key={selected}
      label="Context"
      name="context"
      options={readable(state)}
      initial={selected}
      onSelect={context => navigate(view, { context, query: parameters.query })}
    />
  )
}

export function ContextNotFound() {
  return (
    <NotFound
      what={`Context ${route.value.parameters.context ?? ''}`}
      why="The context may have been deleted, or you may lack the READ_EVENTS role for it."
      back="contexts"
    />
  )
}

function readable({ contexts }: State): string[] {
  return contexts.filter(row => row.mayReadEvents).map(row => row.name)
}
