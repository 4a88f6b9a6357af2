import { signal } from '@preact/signals'

export type Parameters = Readonly<Record<string, string | number | undefined>>

/** Bookmarks of Axon Server's dashboard use these names. */
const ALIASES = new Map([
  ['', 'overview'],
  ['query', 'search'],
  ['context', 'contexts'],
  ['replicationgroups', 'contexts'],
  ['info', 'settings']
])

/** What the link says, as in `#contexts?name=orders`. Everything that chooses what is shown stands there. */
export const route = signal(read())
addEventListener('hashchange', () => {
  route.value = read()
})

export function link(view: string, parameters: Parameters = {}): string {
  const query = queryText(parameters)
  return query === '' ? `#${view}` : `#${view}?${query}`
}

/** Leaves out what is undefined. */
export function queryText(parameters: Parameters): string {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined)
  return new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString()
}

export function go(view: string, parameters: Parameters = {}): void {
  location.hash = link(view, parameters)
}

/** Changes parameters of the current view, without a new entry in the browser's history. */
export function amend(changes: Parameters): void {
  const { view, parameters } = route.value
  history.replaceState(null, '', link(view, { ...parameters, ...changes }))
  route.value = read()
}

function read(): { view: string; parameters: Readonly<Record<string, string>> } {
  const [view = '', ...query] = location.hash.slice(1).split('?')
  return {
    view: ALIASES.get(view) ?? view,
    parameters: Object.fromEntries(new URLSearchParams(query.join('?')))
  }
}
