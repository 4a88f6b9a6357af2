import { signal } from '@preact/signals'

export type RouteParams = Readonly<Record<string, string | number | undefined>>

/** Maps the view names of Axon Server's dashboard to ours, so that existing bookmarks keep working. */
const ALIASES = new Map([
  ['', 'overview'],
  ['query', 'search'],
  ['context', 'contexts'],
  ['replicationgroups', 'contexts'],
  ['info', 'settings']
])

/** The view and parameters in the URL fragment, such as `#contexts?name=orders`. All navigation state is stored there. */
export const route = signal(read())
addEventListener('hashchange', () => {
  route.value = read()
})

export function link(view: string, parameters: RouteParams = {}): string {
  const query = encodeQueryString(parameters)
  return query === '' ? `#${view}` : `#${view}?${query}`
}

/** Encodes parameters as a query string, omitting undefined values. */
export function encodeQueryString(parameters: RouteParams): string {
  const defined = Object.entries(parameters).filter(([, value]) => value !== undefined)
  return new URLSearchParams(defined.map(([name, value]) => [name, String(value)])).toString()
}

export function navigate(view: string, parameters: RouteParams = {}): void {
  location.hash = link(view, parameters)
}

/** Updates parameters of the current view without adding an entry to the browser history. */
export function updateParameters(changes: RouteParams): void {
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
