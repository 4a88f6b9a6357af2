import type { Finding, State } from '../../state.js'
import { Time } from '../components/time.js'
import { formatCount, formatNames } from '../format.js'
import { link } from '../route.js'
import { isAboutCluster, subjectOf } from './application-findings.js'
import { canChangeCluster } from './context-forms.js'
import { ChangeRole } from './member-forms.js'
import { RemoveNode } from './node-table.js'

/** Maximum number of remedy buttons; a finding may affect hundreds of groups. As groups are fixed, buttons appear for the next ones. */
const BUTTONS_MAX = 3

interface FindingProps {
  readonly finding: Finding
  readonly state: State
}

/** Summarises in one sentence whether applications can use the cluster, and whether they have problems of their own. */
export function HealthSummary({ state }: { state: State }) {
  const { findings } = state.health
  // Prefer a finding about a broken context other than `_admin`, because applications can work without `_admin`.
  const worst =
    findings.find(
      ({ severity, contexts }) => severity === 'broken' && contexts.some(name => name !== '_admin')
    ) ?? findings[0]
  if (worst === undefined) return <>The cluster is healthy.</>
  if (worst.severity === 'degraded') return <>{describeDegraded(state)}</>
  return (
    <>
      {worst.title}
      {worst.kind === 'noMajority' && `: ${primariesDown(worst, state)}`}, since{' '}
      <Time ms={worst.since} isAbsolute />.
    </>
  )
}

function describeDegraded(state: State): string {
  const { findings } = state.health
  const subjects = findings.flatMap(finding => subjectOf(finding, state) ?? [])
  if (subjects.length === 0) return 'Degraded: applications are working, but the cluster needs attention.'
  const names = [
    ...new Set(subjects.flatMap(({ applications, noun }) => (applications.length > 0 ? applications : noun)))
  ].sort()
  const who = names.length === 2 ? names.join(' and ') : formatNames(names)
  const verb = names.length === 1 ? 'needs' : 'need'
  return findings.some(isAboutCluster)
    ? `Degraded: ${who} ${verb} attention, and so does the cluster.`
    : `The cluster is healthy, but ${who} ${verb} attention.`
}

/** Shows the findings of the given kinds. */
export function Findings({ kinds, state }: { kinds: readonly string[]; state: State }) {
  return (
    <>
      {state.health.findings
        .filter(({ kind }) => kinds.includes(kind))
        .map(finding => (
          <FindingCard key={finding.title} finding={finding} state={state} />
        ))}
    </>
  )
}

/** Shows a finding of the health report, with its impact and remedy. */
export function FindingCard({ finding, state }: FindingProps) {
  const { severity, title, since, meaning, quote, remedy, contexts, nodes } = finding
  // A command either comes last, after a colon, or stands in double quotes.
  const [advice, command] = remedy.split(/: (?=myelin [^"]*$)/)
  const parts = advice!.split(/"(myelin [^"]*)"/)
  const subject = subjectOf(finding, state)
  return (
    <div class={`callout ${severity}`}>
      <div class="heading">
        <h2>{title}</h2>
        <span class="muted">
          Started <Time ms={since} />
        </span>
      </div>
      <p>{meaning}.</p>
      {quote && (
        <p>
          <strong>Reported error:</strong> {quote}
        </p>
      )}
      <p>
        <strong>What to do:</strong>{' '}
        {parts.map((part, i) =>
          i % 2 === 0 ? (
            part
          ) : (
            <code key={i} class="command">
              {part}
            </code>
          )
        )}
        {command ? ':' : '.'}
      </p>
      {command && <pre class="command">{command}</pre>}
      <p class="row">
        {canChangeCluster(state) && <Remedies finding={finding} state={state} />}
        {subject && (
          <a class="button" href={subject.href}>
            Show {subject.page}
          </a>
        )}
        {!subject && contexts.length > 0 && (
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

/** Renders a button for each remedy that is a cluster change. Other remedies must be applied by an operator on the node itself. */
function Remedies({ finding: { kind, nodes, contexts }, state }: FindingProps) {
  if (kind === 'nodeSilent' && nodes.length > 0 && state.health.severity !== 'broken')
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
  return `${nodes.length} of ${formatCount(all.size, 'node')} ${nodes.length === 1 ? 'is' : 'are'} down`
}
