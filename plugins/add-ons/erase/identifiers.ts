/** Finds the values that identify something in an event. A mask would give all erased events the same identity, so they stay. */
import { responsesOf } from '../../../src/cli/commands/admin/grpc-connection.js'
import { type Client, rpcs } from '../../../src/client/index.js'
import { type Field, select } from './fields.js'
import { type Value, withDescendants } from './payload.js'

/** An item of the property `fields` of the plugin `encryption` whose subject is in the payload. Only the type may contain a colon. */
const RULE = /^(.+):(\$[^:]+):([^:]+)$/
/** What the generators of Jackson's `@JsonIdentityInfo` write. In JSON-LD, `@id` is a URL, and may be personal. */
const OBJECT_ID = /^(\d+|[\da-f-]{36})$/

/** Says that a field is encrypted with the key of the subject that another member names. */
export interface EncryptionRule {
  readonly type: string
  /** Selects the values that each have their own subject. The other paths are relative to it. */
  readonly scope: Field['steps']
  readonly subject: Field['steps']
  readonly field: Field['steps']
}

/** What is known about an event, apart from its content. */
export interface Identity {
  /** Its tag values. `maskEvent` adds the aggregate identifier. */
  readonly identifiers: readonly string[]
  readonly rules: readonly EncryptionRule[]
}

export async function fetchEncryptionRules(client: Client): Promise<EncryptionRule[]> {
  const [status] = await responsesOf(client.call(rpcs.Schedules.GetStatus, [{}]))
  return status!.interceptors.encryption ? parseEncryptionRules(status!.encryptedFields) : []
}

export function parseEncryptionRules(items: readonly string[]): EncryptionRule[] {
  const stepsOf = (path: string) =>
    Array.from(path.matchAll(/\.([^.[]+)|\[\*\]/g), ([, name]) => ({ name, isDeep: false }))
  return items.flatMap(item => {
    const [, type, subjectPath = '', fieldPath = ''] = RULE.exec(item) ?? []
    if (type === undefined) return []
    const subject = stepsOf(subjectPath)
    const scope = subject.splice(0, subject.findLastIndex(({ name }) => name === undefined) + 1)
    return { type, scope, subject, field: stepsOf(fieldPath).slice(scope.length) }
  })
}

/** Returns each member that names a subject, with the values that are encrypted with its key. */
export function subjectsIn(root: Value, rules: readonly EncryptionRule[]) {
  return rules.flatMap(rule =>
    select(root, rule.scope).flatMap(scope => {
      const encrypted = select(scope, rule.field).filter(({ kind }) => kind !== 'null')
      return select(scope, rule.subject).map(subject => ({ subject, encrypted }))
    })
  )
}

/** Returns the values and keys that equal an identifier, a subject or an object id. A reference to an object is just its id. */
export function identifiersIn(root: Value, { identifiers, rules }: Identity): Set<Value> {
  const values = [...withDescendants([root])]
  const objectIds = values.flatMap(({ members }) =>
    members.filter(({ name, value }) => name === '@id' && OBJECT_ID.test(value.text))
  )
  const texts = new Set([
    ...identifiers,
    ...subjectsIn(root, rules).flatMap(({ subject, encrypted }) =>
      encrypted.length > 0 ? subject.text : []
    ),
    ...objectIds.map(({ value }) => value.text)
  ])
  const keys = values.flatMap(({ members }) => members.flatMap(({ key }) => key ?? []))
  return new Set(
    [...values, ...keys].filter(({ kind, text }) => kind !== 'boolean' && text !== '' && texts.has(text))
  )
}
