import { type AccessState, type Grants, isAdministrator } from '../../access/index.js'
import type { ContextPlugins } from '../../eventstore/index.js'
import { escapeLine } from '../../kernel/index.js'

/** What a restore installs that lets someone control the cluster, or receive its data. All texts are short, and safe on a terminal. */
export interface RestoreInventory {
  /** The accounts with an administrative role, starting with those that have ADMIN. Roles have the form `ROLE@context`. */
  readonly administrators: { readonly kind: string; readonly name: string; readonly roles: string[] }[]
  /** The number of applications and users without such a role. */
  readonly otherAccounts: number
  /** The URLs in the configuration of plugins, without credentials, queries and fragments. */
  readonly urls: { readonly context: string; readonly plugin: string; readonly url: string }[]
  /** The number of administrators and URLs that did not fit into the lists. */
  readonly omitted: number
}

/** In the order in which they are shown. They allow changing the cluster, copying all its data, or rewriting events. */
const ADMINISTRATIVE_ROLES = ['ADMIN', 'BACKUP', 'CONTEXT_ADMIN', 'TRANSFORM_ADMIN', 'ERASE'] as const
/** The inventory is part of the cluster metadata until it is confirmed. */
const ENTRIES_MAX = 200
const ROLES_MAX = 5
const NAME_CHARACTERS_MAX = 100
/** Leaves room for the longest host name. */
const URL_CHARACTERS_MAX = 400
const BEFORE_SCHEME = /(?<![a-z0-9+.-])(?=[a-z][a-z0-9+.-]{0,30}:\/\/)/i

/** Lists what these accounts and plugins would install. A context may appear several times. The input need not be trustworthy. */
export function takeInventory(
  access: AccessState | undefined,
  plugins: readonly (readonly [context: string, plugins: ContextPlugins | undefined])[]
): RestoreInventory {
  const accounts = [
    ...(access?.applications ?? []).map(({ name, grants }) => ({ kind: 'application', name, grants })),
    ...(access?.users ?? []).map(({ name, grants }) => ({ kind: 'user', name, grants }))
  ]
  const administrators = accounts
    .toSorted((a, b) => Number(isAdministrator(b.grants)) - Number(isAdministrator(a.grants)))
    .map(({ kind, name, grants }) => ({ kind, name: shorten(name), roles: administrativeRoles(grants) }))
    .filter(({ roles }) => roles.length > 0)
  const urls = new Map<string, RestoreInventory['urls'][number]>()
  // A paused plugin is listed too, because activating it shows no configuration.
  for (const [context, { records = [] } = {}] of plugins)
    for (const { name, config } of records)
      for (const url of Object.values(config).flatMap(urlsIn))
        urls.set(JSON.stringify([context, name, url]), {
          context: shorten(context),
          plugin: shorten(name),
          url
        })
  return {
    administrators: administrators.slice(0, ENTRIES_MAX),
    otherAccounts: accounts.length - administrators.length,
    urls: urls.values().take(ENTRIES_MAX).toArray(),
    omitted: Math.max(0, administrators.length - ENTRIES_MAX) + Math.max(0, urls.size - ENTRIES_MAX)
  }
}

function administrativeRoles(grants: Grants): string[] {
  const isWide = (context: string) => Number(context === '*' || context === '_admin')
  const widestFirst = grants.toSorted((a, b) => isWide(b.context) - isWide(a.context))
  const all = ADMINISTRATIVE_ROLES.flatMap(role =>
    widestFirst
      .filter(({ roles }) => roles.includes(role))
      .map(({ context }) => `${role}@${shorten(context)}`)
  )
  return all.length > ROLES_MAX ? [...all.slice(0, ROLES_MAX), `and ${all.length - ROLES_MAX} more`] : all
}

/** Parses the whole value as a plugin would, which also accepts forms such as `http:host`. Then looks for the items of a list. */
function urlsIn(value: string): string[] {
  const items = value.split(BEFORE_SCHEME).map(item => item.replace(/[,;]\s*$/, ''))
  const urls = [value, ...items].map(text => URL.parse(text.trim())).filter(url => url?.host) as URL[]
  return urls.map(({ protocol, host, pathname }) => {
    // What follows could be a parameter or another URL, and so hold a password.
    const [path] = /^[\w./~-]*/.exec(pathname)!
    return shorten(`${protocol}//${host}${path}`, URL_CHARACTERS_MAX)
  })
}

function shorten(text: string, charactersMax = NAME_CHARACTERS_MAX): string {
  const escaped = escapeLine(text.slice(0, charactersMax + 1))
  return (escaped.length > charactersMax ? `${escaped.slice(0, charactersMax)}...` : escaped).toWellFormed()
}
