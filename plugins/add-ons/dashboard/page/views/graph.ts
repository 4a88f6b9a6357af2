import type { ContextState, NodeState, Severity, State } from '../../state.js'
import { formatCount } from '../format.js'
import { type Application, disconnectedStatus, sum } from '../history.js'
import { link } from '../route.js'
import { isAboutCluster } from './application-findings.js'

const BOXES_MAX = 7

/** An application, node or context in the topology diagram. */
export interface GraphNode {
  readonly name: string
  readonly note: string
  readonly href: string
  readonly severity: Severity
}

/** Connects row `from` of `column` to row `to` of the next column. */
export interface Edge {
  readonly column: number
  readonly from: number
  readonly to: number
  readonly perSecond: number
  readonly kind: (typeof EDGE_KINDS)[number]
}

/** When edges are merged, the kind that is later in this list wins. */
const EDGE_KINDS = ['plain', 'leads', 'down', 'failing'] as const

/** Builds the topology diagram: three columns of applications, nodes and contexts, and the edges between them. */
export function buildGraph(state: State, applications: readonly Application[]) {
  const down = new Set(state.nodes.filter(node => !node.connected).map(node => node.name))
  const columns = [
    fold(applications.map(applicationBox), 'application', '#applications'),
    fold(
      state.nodes.map(node => nodeBox(node, state)),
      'node',
      '#settings'
    ),
    fold(
      state.contexts.map(context => contextBox(context, state, down)),
      'context',
      '#contexts'
    )
  ]
  const edges = new Map<string, Edge>()
  const connect = (
    column: number,
    [left, right]: [string, string],
    traffic: Pick<Edge, 'perSecond' | 'kind'>
  ) => {
    const from = columns[column]!.rows.get(left)
    const to = columns[column + 1]!.rows.get(right)
    if (from === undefined || to === undefined) return
    const key = `${column} ${from} ${to}`
    const known = edges.get(key)
    const kind = EDGE_KINDS.findLast(kind => kind === known?.kind || kind === traffic.kind)!
    edges.set(key, { column, from, to, kind, perSecond: (known?.perSecond ?? 0) + traffic.perSecond })
  }
  for (const row of state.connections)
    connect(0, [row.application, row.node], {
      perSecond: row.sentPerSecond + row.handledPerSecond,
      kind: row.errorsPerSecond > 0 ? 'failing' : 'plain'
    })
  for (const { name, roles, leader, store } of state.contexts) {
    for (const { node, role } of roles) {
      const perSecond = role === 'MESSAGING_ONLY' ? 0 : (store?.eventsPerSecond ?? 0)
      if (down.has(node)) connect(1, [node, name], { perSecond: 0, kind: 'down' })
      else connect(1, [node, name], { perSecond, kind: node === leader ? 'leads' : 'plain' })
    }
  }
  return { columns: columns.map(({ boxes }) => boxes), edges }
}

/** If there are too many boxes, merges surplus healthy boxes into one. In the result, `rows` maps each name to its row in the diagram. */
function fold(all: readonly GraphNode[], noun: string, href: string) {
  const healthy = all.filter(({ severity }) => severity === 'works')
  const freeRows = Math.max(0, BOXES_MAX - 1 - (all.length - healthy.length))
  const folded = new Set(healthy.length > freeRows + 1 ? healthy.slice(freeRows) : [])
  const boxes = all.filter(box => !folded.has(box))
  const rows = new Map(boxes.map(({ name }, row) => [name, row]))
  for (const { name } of folded) rows.set(name, boxes.length)
  if (folded.size > 0)
    boxes.push({
      name: formatCount(folded.size, `more ${noun}`),
      note: 'All healthy',
      href,
      severity: 'works'
    })
  return { boxes, rows }
}

function applicationBox(application: Application): GraphNode {
  const { name, connections } = application
  const href = link('applications', { name })
  if (connections.length === 0)
    return { name, href, note: disconnectedStatus(application), severity: 'degraded' }
  const note = formatCount(
    sum(connections, row => row.instances),
    'instance'
  )
  if (application.isFailing) return { name, href, note: `${note}, failing`, severity: 'degraded' }
  if (connections.every(row => row.errorsPerSecond === 0)) return { name, href, note, severity: 'works' }
  return { name, href, note: `${note}, errors`, severity: 'degraded' }
}

function nodeBox({ name, connected }: NodeState, { contexts, health }: State): GraphNode {
  const href = link('settings', { nodes: name })
  if (!connected) return { name, href, note: 'Not connected', severity: 'broken' }
  const finding = health.findings.filter(isAboutCluster).find(({ nodes }) => nodes.includes(name))
  if (finding !== undefined) return { name, href, note: 'Needs attention', severity: finding.severity }
  const led = contexts.filter(({ leader }) => leader === name).length
  return {
    name,
    href,
    note: led === 0 ? 'Connected' : `Leads ${formatCount(led, 'context')}`,
    severity: 'works'
  }
}

function contextBox(
  { name, store, roles }: ContextState,
  { health }: State,
  down: ReadonlySet<string>
): GraphNode {
  // A down node may break one context and merely degrade others. The health report then omits the degraded ones, so detect them here.
  const otherwise = roles.some(({ node, role }) => role === 'PRIMARY' && down.has(node))
    ? 'degraded'
    : 'works'
  const severity =
    health.findings.filter(isAboutCluster).find(({ contexts }) => contexts.includes(name))?.severity ??
    otherwise
  const size = store === undefined ? 'No stats' : formatCount(store.lastToken - store.firstToken + 1, 'event')
  const content = name === '_admin' ? 'Configuration' : size
  const broken = name === '_admin' ? 'Changes blocked' : 'Appends blocked'
  const note = { works: content, degraded: `${content}, degraded`, broken }[severity]
  return { name, href: link('contexts', { name }), note, severity }
}
