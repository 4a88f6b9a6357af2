import type { Finding, State } from '../../state.js'
import { count } from '../format.js'
import { Time } from '../parts/time.js'
import { link } from '../route.js'
import { mayChange } from './context-forms.js'
import { ChangeRole } from './member-forms.js'
import { RemoveNode } from './node-table.js'

/** A finding may concern hundreds of groups. The next buttons appear when these are dealt with. */
const BUTTONS_MAX = 3

interface FindingProps {
  readonly finding: Finding
  readonly state: State
}

/** The answer to "can my applications work?". */
export function Headline({ state }: { state: State }) {
  const { findings } = state.verdict
  // Applications work without `_admin`, so any other broken context comes before it.
  const worst =
    findings.find(
      ({ severity, contexts }) => severity === 'broken' && contexts.some(name => name !== '_admin')
    ) ?? findings[0]
  if (worst === undefined) return <>All is well.</>
  if (worst.severity === 'degraded') return <>Degraded: applications work, but the cluster needs attention.</>
  return (
    <>
      {worst.title}
      {worst.kind === 'noMajority' && `: ${primariesDown(worst, state)}`}, since{' '}
      <Time ms={worst.since} isAbsolute />.
    </>
  )
}

export function FindingCard({ finding, state }: FindingProps) {
  const { severity, title, since, meaning, remedy, contexts, nodes } = finding
  // A remedy that has a command ends with it, after a colon.
  const [advice, command] = remedy.split(/: (?=myelin (?:(?!\. ).)*$)/)
  return (
    <div class={`callout ${severity}`}>
      <div class="heading">
        <h2>{title}</h2>
        <span class="soft">
          Began <Time ms={since} />
        </span>
      </div>
      <p>{meaning}.</p>
      <p>
        <strong>What to do:</strong> {advice}
        {command ? ':' : '.'}
      </p>
      {command && <pre class="command">{command}</pre>}
      <p class="row">
        {mayChange(state) && <Remedies finding={finding} state={state} />}
        {contexts.length > 0 && (
          <a
            class="button"
            href={link('contexts', contexts.length === 1 ? { name: contexts[0] } : { contexts: nodes[0] })}
          >
            Show {contexts.length === 1 ? contexts[0] : 'the contexts'}
          </a>
        )}
      </p>
    </div>
  )
}

/** Buttons for the remedies that are changes of the cluster. The others need a person at the node. */
function Remedies({ finding: { kind, nodes, contexts }, state }: FindingProps) {
  if (kind === 'nodeSilent' && state.verdict.severity !== 'broken')
    return <RemoveNode label={`Remove ${nodes[0]}`} name={nodes[0]!} />
  if (kind !== 'backupMissing') return null
  return state.groups
    .filter(group => group.contexts.some(name => contexts.includes(name)))
    .flatMap(group =>
      group.roles
        .filter(({ node, role }) => role === 'ACTIVE_BACKUP' && nodes.includes(node))
        .map(({ node }) => (
          <ChangeRole
            key={`${group.name} ${node}`}
            label={`Change the role of ${node} in ${group.name}`}
            group={group}
            member={{ node, role: 'PASSIVE_BACKUP' }}
          />
        ))
    )
    .slice(0, BUTTONS_MAX)
}

function primariesDown({ contexts, nodes }: Finding, state: State): string {
  const primaries = state.contexts
    .filter(({ name }) => contexts.includes(name))
    .flatMap(({ roles }) => roles.filter(({ role }) => role === 'PRIMARY').map(({ node }) => node))
  const all = new Set([...primaries, ...nodes])
  return `${nodes.length} of ${count(all.size, 'node')} ${nodes.length === 1 ? 'is' : 'are'} down`
}
