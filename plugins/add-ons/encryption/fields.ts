import type { InterceptedEvent } from '../../../src/plugin-api.js'
import { type JsonNode, PayloadError, parseJsonTree } from './json-tree.js'
import { type Path, type Rule, WILDCARD } from './rules.js'

/** A value to encrypt, and its position in the payload's text. */
export interface Field {
  readonly start: number
  readonly end: number
  readonly subject: string
}

type Event = Pick<InterceptedEvent, 'tags'> & {
  readonly payload: { readonly data: Buffer }
  readonly head: { readonly aggregateIdentifier: string }
}

/** The fields of one event are encrypted and decrypted without yielding to the event loop. */
const FIELDS_MAX = 5000

/**
 * Returns a payload's text, and the fields in it that are present, in order. A null counts only if `includesNull` says so, and if it has a
 * subject. Throws a `PayloadError`.
 */
export function findFields(
  event: Event,
  rules: readonly Rule[],
  includesNull = (_rule: Rule) => false
): { text: string; fields: Field[] } {
  const { text, root } = parseJsonTree(event.payload.data)
  const fields: Field[] = []
  for (const rule of rules) {
    for (const scope of select(root, rule.scope, rule.text.subject)) {
      let subject: string | undefined
      for (const { start, end, value } of select(scope, rule.field, rule.text.field, includesNull(rule))) {
        subject ||= findSubject(event, text, scope, rule, value !== null)
        if (subject === '') continue
        if (fields.push({ start, end, subject }) > FIELDS_MAX)
          throw new PayloadError(`it has more than ${FIELDS_MAX} fields to encrypt`)
      }
    }
  }
  return { text, fields: fields.sort((a, b) => a.start - b.start) }
}

/** A value of the wrong kind is an error, because the application may have put the personal data where the path does not expect it. */
function select(from: JsonNode, path: Path, written: string, includesNull = false): JsonNode[] {
  const isPresent = ({ value }: JsonNode) => value !== null
  const descend = (nodes: JsonNode[], step: string) =>
    nodes.filter(isPresent).flatMap(({ kind, children }) => {
      if (kind === 'literal' || (kind === 'array' && step !== WILDCARD))
        throw new PayloadError(
          `${written} does not fit its payload, which has no ${step === WILDCARD ? 'array for [*]' : `object for .${step}`}`
        )
      return children.filter(child => step === WILDCARD || child.name === step)
    })
  return path.reduce(descend, [from]).filter(node => includesNull || isPresent(node))
}

/** Returns an empty string if the subject is missing or ambiguous, unless it is required. */
function findSubject(
  event: Event,
  text: string,
  scope: JsonNode,
  { subject, text: written }: Rule,
  isRequired: boolean
): string {
  // A number counts as written, because a parsed one may be rounded.
  const asText = ({ value, start, end }: JsonNode) =>
    typeof value === 'number' ? text.slice(start, end) : typeof value === 'string' ? value : ''
  const candidates =
    subject === 'aggregate'
      ? [event.head.aggregateIdentifier]
      : 'tag' in subject
        ? event.tags.filter(({ key }) => key === subject.tag).map(({ value }) => value)
        : select(scope, subject.path, written.subject).map(asText)
  const [first = ''] = candidates
  if (first !== '' && candidates.every(candidate => candidate === first)) return first
  if (!isRequired) return ''
  throw new PayloadError(
    `${written.field} is set, but its subject ${written.subject} ${first === '' ? 'is missing, or is not a string or a number' : 'has several values'}`
  )
}
