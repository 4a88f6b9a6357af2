import { type ConfChangeStep, ConfChangeType } from '../../../src/consensus/core/conf-change.js'
import { toInteger } from '../script/arguments.js'

const LETTERS: Record<string, number> = {
  v: ConfChangeType.addVoter,
  l: ConfChangeType.addLearner,
  r: ConfChangeType.removeNode,
  u: ConfChangeType.update
}

/** Parses changes such as `v1 l2 r3 u4`. Returns an empty list for an empty string, and an error message for an invalid token. */
export function parseChangeTokens(text: string): ConfChangeStep[] | string {
  const changes: ConfChangeStep[] = []
  for (const token of text === '' ? [] : text.split(' ')) {
    if (token.length < 2) return `unknown token ${token}`
    const type = LETTERS[token[0]!]
    if (type === undefined) return `unknown input: ${token}`
    changes.push({ type, memberId: toInteger(token.slice(1)) })
  }
  return changes
}

export function describeChangeTokens(changes: readonly ConfChangeStep[]): string {
  return changes.map(({ type, memberId }) => `${letterOf(type)}${memberId}`).join(' ')
}

function letterOf(type: number): string {
  return Object.keys(LETTERS).find(letter => LETTERS[letter] === type) ?? '?'
}
