import { useState } from 'preact/hooks'
import type { Role, State } from '../../state.js'
import type { FormValues } from '../components/form.js'
import { Button } from '../components/layout.js'
import { AdminNodeHint } from '../views/context-table.js'

const ALL_CONTEXTS = '*'
const GRANT_FIELD = 'grant:'
/** The roles that take effect only in `_admin`, and so also if they are granted in all contexts. */
const CLUSTER_ROLES = ['ADMIN', 'BACKUP', 'VIEW_CONFIGURATION']
const PERMITS: Readonly<Record<Role, string>> = {
  USE_CONTEXT: 'Everything that an application does in a context',
  READ_EVENTS: 'Read and search events',
  PUBLISH_EVENTS: 'Append events',
  DISPATCH_COMMANDS: 'Send commands',
  SUBSCRIBE_COMMAND_HANDLER: 'Handle commands',
  DISPATCH_QUERY: 'Send queries',
  SUBSCRIBE_QUERY_HANDLER: 'Handle queries',
  TRANSFORM: 'List, prepare and cancel transformations',
  ERASE: 'Mask the personal fields of tagged events',
  TRANSFORM_ADMIN: 'List, prepare, cancel, apply and compact transformations',
  MONITOR: 'Read the metrics of a context',
  CONTEXT_ADMIN: 'Control event processors, persistent streams and clients',
  VIEW_CONFIGURATION: "View the cluster's configuration",
  BACKUP: 'Create and list backups',
  ADMIN: 'Change the cluster, its users and its tokens',
  READ: 'Older role: read events, and send and handle queries',
  WRITE: 'Older role: append events, and send and handle commands'
}

/** A role in one context, or in all contexts if `context` is `*`. */
export interface Grant {
  readonly role: string
  readonly context: string
}

/** Parses `ROLE@context`. */
export function parseGrant(text: string): Grant {
  const at = text.indexOf('@')
  return { role: text.slice(0, at), context: text.slice(at + 1) }
}

export function formatGrant({ role, context }: Grant): string {
  return `${role}@${context}`
}

/** Returns the grants that the user has entered in `GrantFields`. */
export function grantsOf(values: FormValues): Grant[] {
  return Object.entries(values)
    .filter(([field]) => field.startsWith(GRANT_FIELD))
    .map(([, text]) => parseGrant(text))
}

export function GrantList({ grants }: { grants: readonly Grant[] }) {
  if (grants.length === 0) return <span class="muted">No roles</span>
  return (
    <>
      {grants.map(grant => (
        <span key={formatGrant(grant)} class="chip">
          <b>{grant.role}</b> in {grant.context === ALL_CONTEXTS ? 'all contexts' : grant.context}
        </span>
      ))}
    </>
  )
}

/** Edits a list of grants. A new row starts with `defaultRole`, and the user must choose its context. */
export function GrantFields({
  initial,
  defaultRole,
  state
}: {
  initial?: readonly Grant[] | undefined
  defaultRole: Role
  state: State
}) {
  const blank: Grant = { role: defaultRole, context: '' }
  const [rows, setRows] = useState((initial ?? [blank]).map((grant, key) => ({ ...grant, key })))
  const change = (key: number, changes: Partial<Grant>) =>
    setRows(rows.map(row => (row.key === key ? { ...row, ...changes } : row)))
  const contextsFor = (role: string) => [
    ALL_CONTEXTS,
    ...state.contexts
      .map(({ name }) => name)
      .filter(name => (name === '_admin') === CLUSTER_ROLES.includes(role))
  ]
  return (
    <fieldset>
      <legend>Roles</legend>
      {rows.map(({ key, role, context }, index) => (
        <div key={key} class="grant">
          <input type="hidden" name={GRANT_FIELD + key} value={formatGrant({ role, context })} />
          <select
            aria-label={`Role ${index + 1}`}
            value={role}
            onChange={({ currentTarget: { value } }) =>
              change(key, { role: value, context: contextsFor(value).includes(context) ? context : '' })
            }
          >
            {[...new Set([...Object.keys(PERMITS), role])].map(option => (
              <option key={option} value={option}>
                {option}
              </option>
            ))}
          </select>
          <select
            aria-label={`Context of role ${index + 1}`}
            required
            value={context}
            onChange={event => change(key, { context: event.currentTarget.value })}
          >
            {[...new Set([...(context ? [] : ['']), ...contextsFor(role), context])].map(option => (
              <option key={option} value={option}>
                {option === ALL_CONTEXTS ? 'All contexts' : option || 'Choose a context'}
              </option>
            ))}
          </select>
          <Button
            label="Remove"
            aria-label={`Remove role ${index + 1}`}
            onClick={() => setRows(rows.filter(row => row.key !== key))}
          />
          <small>{PERMITS[role as Role]}</small>
        </div>
      ))}
      <Button
        label="Add role"
        onClick={() => setRows([...rows, { ...blank, key: (rows.at(-1)?.key ?? 0) + 1 }])}
      />
    </fieldset>
  )
}

/** Says why accounts have no effect, or cannot be changed on this node. */
export function AccountHints({ state }: { state: State }) {
  return (
    <>
      {state.user === undefined && (
        <p class="callout degraded">
          Access control is off, so anyone who can reach {state.node} may do anything. Users and tokens take
          effect once you set <code>axoniq.axonserver.accesscontrol.enabled</code>. See{' '}
          <code>docs/how-to/enable-access-control.md</code>.
        </p>
      )}
      <AdminNodeHint state={state} />
    </>
  )
}
