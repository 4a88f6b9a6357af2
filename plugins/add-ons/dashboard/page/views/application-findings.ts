import type { Finding, FindingKind, State } from '../../state.js'
import { link } from '../route.js'

/** What a finding about an application refers to. */
interface Subject {
  /** Names the subject if no connected application is known to run it. */
  readonly noun: string
  readonly applications: readonly string[]
  /** The page that shows the problem, and its name. */
  readonly href: string
  readonly page: string
}

type Describe = (name: string | undefined, context: string | undefined, state: State) => Subject

const stream: Describe = (id, context, { streams }) => {
  const found = streams.find(row => row.id === id && row.context === context)
  return {
    noun: 'a persistent stream',
    applications: found?.applications ?? [],
    href: link('streams', found ? { name: id, context } : { streams: context }),
    page: found?.name ?? 'the streams'
  }
}

const processor: Describe = (name, context, { processors }) => {
  const found = processors.find(row => row.name === name && row.context === context)
  return {
    noun: 'an event processor',
    applications: found?.applications ?? [],
    href: link('processors', found ? { name, context, store: found.tokenStoreIdentifier } : {}),
    page: found?.name ?? 'the processors'
  }
}

const application: Describe = name => ({
  noun: 'an application',
  applications: name === undefined ? [] : [name],
  href: link('applications', { name }),
  page: name ?? 'the applications'
})

/** The kinds of finding whose remedy lies in an application. A node of release 0.5 does not name their subject. */
const SUBJECTS = new Map<string, Describe>([
  ['streamFailing', stream],
  ['streamAbandoned', stream],
  ['eventsParked', stream],
  ['processorFailing', processor],
  ['handlerStuck', application],
  ['handlerOverloaded', application]
] satisfies [FindingKind, Describe][])

export function isAboutCluster({ kind }: Finding): boolean {
  return !SUBJECTS.has(kind)
}

/** Returns undefined for a finding about the cluster. */
export function subjectOf({ kind, subject, contexts }: Finding, state: State): Subject | undefined {
  return SUBJECTS.get(kind)?.(subject, contexts[0], state)
}
