/**
 * Finds the positions in a serialized tracking token, and replaces them. A `ReplayToken`, a `MergedTrackingToken` and a
 * `MultiSourceTrackingToken` have several, at any depth. Everything around them stays byte for byte.
 */
import { type JsonNode, membersOf, parseJson, unwrap } from './json.js'
import type { GapAwarePosition } from './row-order.js'
import { attributeOf, dereference, descendantsOf, parseXml, textOf, type XmlElement } from './xml.js'

/** A `GlobalSequenceTrackingToken`: the last token that has been passed, or -1. */
export interface GlobalPosition {
  readonly globalIndex: number
}

export type Position = GapAwarePosition | GlobalPosition

export interface SerializedToken {
  /** The class name. */
  readonly type: string
  readonly text: string
}

/** A position within a token. */
export interface TokenPart {
  readonly position: Position
  /** The name of its source, within a `MultiSourceTrackingToken`. */
  readonly source: string | undefined
  readonly start: number
  readonly end: number
  /** Returns the text that takes the place of this part. See `replaceParts` for `gapsForm`. */
  format(position: Position, gapsForm: GapsForm): string
}

/** How Jackson has written gaps: as a plain array, or with a class name. It reads only the same form. Undefined if that is not known. */
export type GapsForm = { readonly className: string | undefined } | undefined

const POSITION_CLASS = /(?<=\.)(GapAware|GlobalSequence)TrackingToken$/
const WRAPPER_CLASS = /\.(ReplayToken|MergedTrackingToken|MultiSourceTrackingToken)$/
/** These members of a `ReplayToken` belong to the application. */
const CONTEXT_MEMBERS = ['context', 'resetContext']

/** Returns whether a token of this class may have a position in an event table or in a context. */
export function mayHavePositions(type: string): boolean {
  return POSITION_CLASS.test(type) || WRAPPER_CLASS.test(type)
}

/** Returns the parts in the order of their offsets. Throws an error that says why a token cannot be read. */
export function findParts({ type, text }: SerializedToken): TokenPart[] {
  if (!/^\s*[<[{]/.test(text)) throw new Error('it is neither JSON nor XML')
  return /^\s*</.test(text)
    ? [...xmlParts(parseXml(text), type, undefined)]
    : [...jsonParts(parseJson(text), type, undefined)]
}

/** Returns the token with other positions in some of its parts, which are in the order of `findParts`. */
export function replaceParts(
  { type, text }: SerializedToken,
  replacements: readonly { readonly part: TokenPart; readonly position: Position }[],
  gapsForm: GapsForm
): SerializedToken {
  return replacements.reduceRight(
    (token, { part, position }) => ({
      type: classFor(position, token.type),
      text: token.text.slice(0, part.start) + part.format(position, gapsForm) + token.text.slice(part.end)
    }),
    { type, text }
  )
}

/** Returns the form of the gaps in a token of Jackson, if it has any. */
export function gapsFormOf(text: string): GapsForm {
  const match = /"gaps"\s*:\s*\[\s*(?:"([^"]+)")?/.exec(text)
  return match === null ? undefined : { className: match[1] }
}

/** Both classes are in the same package, in every version of the framework. A wrapper keeps its name. */
function classFor(position: Position, className: string): string {
  return className.replace(
    POSITION_CLASS,
    `${'gaps' in position ? 'GapAware' : 'GlobalSequence'}TrackingToken`
  )
}

function* jsonParts(node: JsonNode, type: string, source: string | undefined): Generator<TokenPart> {
  const wrapped = unwrap(node)
  const members = new Map(membersOf(wrapped?.value ?? node))
  const marker = ['@class', '@c'].find(name => members.has(name))
  const className = wrapped?.className ?? (marker === undefined ? type : String(members.get(marker)!.value))
  if (WRAPPER_CLASS.test(className)) {
    for (const [name, value] of members)
      if (name === 'trackingTokens')
        for (const [key, token] of membersOf(unwrap(value)?.value ?? value))
          yield* jsonParts(token, '', source ?? key)
      else if (!CONTEXT_MEMBERS.includes(name)) yield* jsonParts(value, '', source)
  } else if (POSITION_CLASS.test(className)) {
    const list = members.get('gaps')
    const gaps = (list && (unwrap(list)?.value ?? list).children) ?? []
    yield {
      position: positionOf(
        className,
        name => members.get(name)?.value,
        gaps.map(gap => gap.value)
      ),
      source,
      start: node.offset,
      end: node.offset + node.length,
      format(position, gapsForm) {
        const name = classFor(position, className)
        const object = { ...(marker && { [marker]: name }), ...jsonMembers(position, gapsForm) }
        return JSON.stringify(wrapped ? [name, object] : object)
      }
    }
  } else if (className === '' && (members.has('gaps') || members.has('globalIndex')))
    throw new Error('a token in it has no class name')
}

function jsonMembers(position: Position, form: GapsForm): object {
  if (!('gaps' in position)) return position
  const { index, gaps } = position
  if (form?.className !== undefined) return { index, gaps: [form.className, gaps] }
  // Null means no gaps, with default typing and without it.
  return { index, gaps: form === undefined && gaps.length === 0 ? null : gaps }
}

function* xmlParts(element: XmlElement, type: string, source: string | undefined): Generator<TokenPart> {
  const { name, start, end } = element
  const declaredClass = attributeOf(element, 'class')
  const className = declaredClass ?? (element.parent === undefined ? type : name)
  if (WRAPPER_CLASS.test(className)) {
    for (const child of element.children)
      if (child.name === 'trackingTokens')
        for (const { children } of child.children) {
          if (children.length !== 2) throw new Error('its sources are not in a plain map')
          yield* xmlParts(children[1]!, '', source ?? textOf(children[0]!))
        }
      else if (!CONTEXT_MEMBERS.includes(child.name)) yield* xmlParts(child, '', source)
  } else if (POSITION_CLASS.test(className)) {
    const member = (wanted: string) => dereference(element)?.children.find(child => child.name === wanted)
    const list = member('gaps')
    // Older versions wrote the internals of a set around the numbers.
    const gaps = [...(list ? descendantsOf(dereference(list) ?? list) : [])].filter(
      gap => gap.name === 'long'
    )
    const numberOf = (value: XmlElement | undefined) => value && Number.parseInt(textOf(value), 10)
    yield {
      position: positionOf(className, wanted => numberOf(member(wanted)), gaps.map(numberOf)),
      source,
      start,
      end,
      format(position) {
        const tag = classFor(position, name)
        const attribute = declaredClass === undefined ? '' : ` class="${classFor(position, declaredClass)}"`
        return `<${tag}${attribute}>${xmlMembers(position)}</${tag}>`
      }
    }
  }
}

function xmlMembers(position: Position): string {
  return 'gaps' in position
    ? `<index>${position.index}</index><gaps>${position.gaps.map(gap => `<long>${gap}</long>`).join('')}</gaps>`
    : `<globalIndex>${position.globalIndex}</globalIndex>`
}

function positionOf(
  className: string,
  member: (name: string) => unknown,
  gaps: readonly unknown[]
): Position {
  const integer = (value: unknown) => {
    if (Number.isSafeInteger(value)) return value as number
    throw new Error('it lacks a position')
  }
  return className.endsWith('GapAwareTrackingToken')
    ? { index: integer(member('index')), gaps: gaps.map(integer) }
    : { globalIndex: integer(member('globalIndex')) }
}
