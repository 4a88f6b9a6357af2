/** The steps of a path after `$`: member names, and `WILDCARD` for `[*]`. */
export type Path = readonly string[]

export const WILDCARD = '*'

/** One item of the property `fields`. */
export interface Rule {
  readonly type: string
  /** The subject and the field as the operator wrote them, for error messages. */
  readonly text: { readonly subject: string; readonly field: string }
  /** Selects the values that each have their own subject. It is empty unless the subject's path has a wildcard. */
  readonly scope: Path
  /** `path` is relative to `scope`. */
  readonly subject: { readonly path: Path } | { readonly tag: string } | 'aggregate'
  /** Relative to `scope`. */
  readonly field: Path
}

const STEP = /\.([^.[\]:*\s]+)|\[\*\]/g
const PATH = `\\$(?:\\.[^.[\\]:*\\s]+|\\[\\*\\])+`
const RULE = new RegExp(`^(.+):(aggregate|tag\\.[^:]+|${PATH}):(${PATH})$`)
const FIELD = new RegExp(`^(.+):(${PATH})$`)

/** Parses the property `fields`, and returns its rules by payload type. Throws if an item is invalid. */
export function parseRules(items: readonly string[]): Map<string, Rule[]> {
  const byType = new Map<string, Rule[]>()
  for (const item of items) {
    const rule = parseRule(item)
    const others = byType.get(rule.type) ?? []
    // The inner field would be encrypted with the outer one's key, and survive the shredding of its own subject.
    const overlapping = others.find(other => overlaps(other, rule))
    if (overlapping !== undefined)
      throw new Error(
        `the fields ${overlapping.text.field} and ${rule.text.field} of ${rule.type} overlap. List only one of them`
      )
    byType.set(rule.type, [...others, rule])
  }
  return byType
}

/** Parses `TYPE:FIELD`. Returns undefined if it is invalid. */
export function parseField(text: string): { type: string; field: string; path: Path } | undefined {
  const [, type, field = ''] = FIELD.exec(text) ?? []
  return type === undefined ? undefined : { type, field, path: parsePath(field) }
}

function parseRule(item: string): Rule {
  const [, type, subject = '', field = ''] = RULE.exec(item) ?? []
  if (type === undefined)
    throw new Error(
      `"${item}" in fields must have the form TYPE:SUBJECT:FIELD, such as Joined:$.id:$.email. SUBJECT is a path, aggregate or tag.KEY. A path consists of $ and the steps .name and [*]`
    )
  const rule = { type, text: { subject, field }, scope: [], field: parsePath(field) }
  if (subject === 'aggregate') return { ...rule, subject }
  if (subject.startsWith('tag.')) return { ...rule, subject: { tag: subject.slice('tag.'.length) } }

  const path = parsePath(subject)
  const scope = path.slice(0, path.lastIndexOf(WILDCARD) + 1)
  if (scope.some((step, i) => step !== rule.field[i]))
    throw new Error(
      `the subject in "${item}" has [*], so the field must be within the same element, as in $.guests[*].id:$.guests[*].name`
    )
  return {
    ...rule,
    scope,
    subject: { path: path.slice(scope.length) },
    field: rule.field.slice(scope.length)
  }
}

function parsePath(text: string): Path {
  return Array.from(text.matchAll(STEP), ([, name]) => name ?? WILDCARD)
}

function overlaps(one: Rule, other: Rule): boolean {
  const a = [...one.scope, ...one.field]
  const b = [...other.scope, ...other.field]
  return a.every((step, i) => i >= b.length || step === b[i] || step === WILDCARD || b[i] === WILDCARD)
}
