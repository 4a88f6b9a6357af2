/** The model of a payload that JSON and XML share. It has the data as an application sees it, and edits the text around it in place. */

/** Deeper payloads are not read, which bounds the recursion. */
export const DEPTH_MAX = 500
export const JAVA_CLASS = /^([a-z_]\w*\.)+[A-Z][\w$]*$/

/** A range of a payload's text, in UTF-16 code units. */
export interface Span {
  readonly start: number
  readonly end: number
}

export interface Edit extends Span {
  readonly text: string
}

/** A value, without the wrappers in which a serializer records its class. An XML reference is the same object as its target. */
export interface Value extends Span {
  readonly kind: 'object' | 'array' | 'string' | 'number' | 'boolean' | 'null'
  /** A string without its escapes, or a number or boolean as it is written. Otherwise empty. */
  readonly text: string
  /** Every occurrence of a duplicate name is listed. */
  readonly members: readonly Member[]
  /** Whether the serializer has marked it as a collection or a map, so that it has no fixed members. */
  readonly isCollection?: boolean
  /** Returns the edit that gives a string, number or boolean this `text`. */
  write(text: string): Edit
  /** Returns the edits that remove some members, or undefined if the payload could not be loaded without them. */
  remove(members: ReadonlySet<Member>): Edit[] | undefined
  /** Returns the edits that store the operator's replacement, or undefined if it does not fit. */
  replace(replacement: Replacement): Edit[] | undefined
}

export interface Member {
  /** An element of an array has its index. */
  readonly name: string | number
  readonly value: Value
  /** The name as a value, if it may be the key of a map. */
  readonly key?: Value
}

/** A string, a number or a member's name in a payload, or a value in the metadata. */
export interface Literal {
  readonly path: readonly Member['name'][]
  readonly value: string
  readonly isString: boolean
  /** Whether it is the name of the member at `path`. The keys of a map are data too. */
  readonly isName?: boolean
}

export interface Replacement {
  readonly json: string
  readonly value: Value
}

export interface Payload {
  readonly format: 'JSON' | 'XML'
  readonly text: string
  readonly root: Value
}

/** Returns a span of the text with the edits in it applied. An edit within an earlier one is ignored. */
export function applyEdits(text: string, edits: readonly Edit[], span?: Span): string {
  const { start = 0, end = text.length } = span ?? {}
  let edited = ''
  let next = start
  for (const edit of edits.toSorted((a, b) => a.start - b.start || b.end - a.end)) {
    if (edit.start < next || edit.end > end) continue
    edited += text.slice(next, edit.start) + edit.text
    next = edit.end
  }
  return edited + text.slice(next, end)
}

/** Returns the values, and all that they contain, each once. */
export function withDescendants(roots: Iterable<Value>): Set<Value> {
  const values = new Set(roots)
  for (const { members } of values) for (const { value } of members) values.add(value)
  return values
}
