// Nodes of release 0.5 put quotes into the `meaning` of their problems. This file can go once that release is no longer supported.

import type { ProblemReport } from '../rpc/protocol.js'

/** By component: the text before the quote, and the quote. */
const MEANINGS = new Map([
  ['persistentStreams', /^(.*?)\. Its client reports: (.*)$/],
  ['eventProcessors', /^(.*?) reports: (.*)$/],
  // Whether the cause is a quote cannot be told.
  ['plugins', /^()Cause: (.*?)(?:\. Its work is not done while this node leads the context|…)$/]
])

/** Returns a problem with its quote in the field of its own. */
export function withQuoteApart(problem: ProblemReport): ProblemReport {
  const { component, text } = problem
  if (text === undefined || text.quote !== undefined) return problem
  const [, meaning, quote] = MEANINGS.get(component)?.exec(text.meaning) ?? []
  if (quote === undefined) return problem
  return { ...problem, text: { ...text, meaning: meaning || 'Its work may not be done', quote } }
}
