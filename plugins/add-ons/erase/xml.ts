/** Reads XML payloads as XStream writes them, so that a path means the same as it does in JSON. The root element is `$`. */
import { type Edit, JAVA_CLASS, type Member, type Replacement, type Span, type Value } from './payload.js'
import { parseElements, type XmlElement, type XmlText } from './xml-elements.js'

/** The attributes that describe the structure, and hold no data. */
const SYSTEM_ATTRIBUTE = /^(class|resolves-to|serialization|defined-in|enum-type|xmlns(:.*)?|xsi:.*)$/
/** An item of a collection is named after its class, and these are XStream's aliases. A field's name has no hyphen. */
const ITEM_ALIAS =
  /^(null|entry|string|int|long|short|byte|float|double|boolean|char|(big|local|zoned|offset|sql|linked|tree|singleton|empty)-.*|.*-array)$/
const NUMBER = /^(-?\d+(\.\d+)?(E-?\d+)?|NaN|-?Infinity)$/
/** The JDK's classes that hold their content in one field. */
const WRAPPER_CLASS =
  /^java\.util\.(Arrays\$ArrayList|Collections\$(Unmodifiable|Synchronized|Checked)\w+|Optional)$|^optional$/
const WRAPPED_FIELDS = ['a', 'c', 'm', 'value']
/** The serialized form of `List.of`, `Set.of` and `Map.of`. Its field `tag` says which. */
const IMMUTABLE = { name: 'java.util.CollSer', setTag: '2', mapTag: '3' }
const ESCAPES: Record<string, string> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  "'": '&apos;',
  '\r': '&#xd;'
}

/** Returns undefined if the text is not XML. */
export function parseXml(source: string): Value | undefined {
  const root = parseElements(source)
  return root && new XStreamReader(root).read(root)
}

/** Returns whether a `Set.of` or a `Map.of` has an element or a key twice, which Java refuses to load. */
export function hasDuplicates(source: string): boolean {
  const root = source.includes(IMMUTABLE.name) ? parseElements(source) : undefined
  return (root ? descendantsOf(root) : []).some(element => {
    const tag = immutableTagOf(element)
    if (tag !== IMMUTABLE.setTag && tag !== IMMUTABLE.mapTag) return false
    const keys = element.elements.slice(2).filter((_, i) => tag === IMMUTABLE.setTag || i % 2 === 0)
    return new Set(keys.map(({ start, end }) => source.slice(start, end))).size < keys.length
  })
}

class XStreamReader {
  readonly #values = new Map<XmlElement, Value>()
  /** The element that each reference points to. */
  readonly #targets = new Map<XmlElement, XmlElement>()
  /** The elements that a reference points to or into. To remove one, or an earlier sibling, would break it. */
  readonly #referenced = new Set<XmlElement>()
  readonly #childrenByStep = new Map<XmlElement, Map<string, XmlElement>>()
  /** Whether references are ids instead of paths. */
  readonly #usesIds: boolean

  constructor(root: XmlElement) {
    const elements = descendantsOf(root)
    const ids = elements.filter(({ attributes }) => attributes.has('id'))
    const byId = new Map(ids.map(element => [element.attributes.get('id')!.text, element]))
    this.#usesIds = byId.get('1') === root && ids.every((_, i) => byId.has(`${i + 1}`))
    for (const element of elements) {
      const reference = element.attributes.get('reference')?.text
      if (reference === undefined || element.content !== undefined) continue
      const target = this.#usesIds ? byId.get(reference) : this.#resolve(element, reference, root)
      if (target === undefined || target.start >= element.start) continue
      this.#targets.set(element, target)
      for (let at: XmlElement | undefined = target; at && !this.#referenced.has(at); at = at.parent)
        this.#referenced.add(at)
    }
    // A reference points backwards, so this order keeps a chain of them from exhausting the stack.
    for (const element of elements.toSorted((a, b) => a.end - b.end))
      this.#values.set(element, this.#toValue(element))
  }

  read(element: XmlElement): Value {
    return this.#values.get(element)!
  }

  #toValue(element: XmlElement): Value {
    const target = this.#targets.get(element)
    // A reference to an enclosing object is not part of the data, as that object has no value yet.
    if (target !== undefined) return this.#values.get(target) ?? { ...scalar(element, ''), kind: 'null' }
    const { attributes, elements, texts } = element
    if (element.name === 'null' && element.content === undefined)
      return { ...scalar(element, ''), kind: 'null' }
    const isData = (name: string) => !SYSTEM_ATTRIBUTE.test(name) && !(name === 'id' && this.#usesIds)
    const own = [...attributes]
      .filter(([name]) => isData(name))
      .map(([name, text]) => memberOfText(name, text))
    if (elements.length + own.length === 0 && !texts.some(({ isComment }) => isComment))
      return this.#leaf(element)
    for (const text of texts) if (text.text.trim() !== '') own.push(memberOfText('#text', text))

    const isCustom = attributes.get('serialization')?.text === 'custom'
    const { fields, items, size } = isCustom ? readCustomForm(element) : splitChildren(element)
    const wrapped = fields.find(({ name }) => WRAPPED_FIELDS.includes(name))
    if (wrapped !== undefined && WRAPPER_CLASS.test(classOf(element))) {
      const inner = this.read(wrapped)
      return {
        ...inner,
        replace: given => (given.value.kind === 'null' ? this.#omit(element) : inner.replace(given))
      }
    }
    const isPaired = size !== undefined && immutableTagOf(size.parent!) === IMMUTABLE.mapTag
    const members: Member[] = [
      ...own,
      ...fields.map(field => ({ name: decodeName(field.name.replace(/^.*:/, '')), value: this.read(field) })),
      ...this.#membersOfItems(items, isPaired)
    ]
    const isCollection = items.length > 0 && own.length + fields.length === 0
    const isRemovable =
      isCollection &&
      (!isCustom || size !== undefined) &&
      !/singleton/i.test(classOf(element)) &&
      !items.some(item => this.#referenced.has(item))
    const clear = (): Edit[] | undefined => {
      if (!isRemovable) return undefined
      const removal = { start: items[0]!.start, end: items.at(-1)!.end, text: '' }
      return size === undefined ? [removal] : [removal, { ...size.content!, text: '0' }]
    }
    return {
      ...scalar(element.content ?? element, ''),
      kind: isCollection && members.every(({ key }) => key === undefined) ? 'array' : 'object',
      members,
      isCollection,
      remove: removed => (removed.size === members.length ? clear() : undefined),
      replace: ({ json, value }) =>
        value.kind === 'null' ? this.#omit(element) : /^(\[\s*]|{\s*})$/.test(json) ? clear() : undefined
    }
  }

  #leaf(element: XmlElement): Value {
    const { content, name, end, texts } = element
    const value = scalar(content ?? { start: end, end }, texts.map(({ text }) => text).join(''))
    const write = (text: string) =>
      content ? value.write(text) : { start: end - 2, end, text: `>${escapeText(text)}</${name}>` }
    // An empty collection looks like an empty string.
    const isEmpty = value.text.trim() === ''
    const replace = (replacement: Replacement) => {
      const { kind, text, members } = replacement.value
      if (kind === 'null') return this.#omit(element)
      if (kind === 'array' || kind === 'object') return isEmpty && members.length === 0 ? [] : undefined
      return text === value.text ? [] : [write(text)]
    }
    return { ...value, write, replace }
  }

  /** XStream omits a field that is null. */
  #omit(element: XmlElement): Edit[] | undefined {
    const isField = element.parent !== undefined && !isItem(element)
    return isField && !this.#referenced.has(element)
      ? [{ start: element.start, end: element.end, text: '' }]
      : undefined
  }

  /** An entry of a map is named after its key. In a paired list, keys and values alternate. */
  #membersOfItems(items: readonly XmlElement[], isPaired: boolean): Member[] {
    return items.flatMap((item, index): Member[] => {
      if (isPaired && index % 2 === 1) return []
      const pair = isPaired ? items.slice(index, index + 2) : item.name === 'entry' ? item.elements : []
      const [key, value] = pair.map(element => this.read(element))
      const hasName =
        pair.length === 2 && key!.members.length === 0 && (isPaired || item.attributes.size === 0)
      if (hasName) return [{ name: key!.text, key: key!, value: value! }]
      return (isPaired ? pair : [item]).map((element, i) => ({ name: index + i, value: this.read(element) }))
    })
  }

  /** Follows a path such as `../guests/com.acme.Guest[2]`, or an absolute one. */
  #resolve(from: XmlElement, path: string, root: XmlElement): XmlElement | undefined {
    const steps = path.split('/')
    let element: XmlElement | undefined = steps[0] === '' ? root : from
    for (const step of steps.slice(steps[0] === '' ? 2 : 0))
      element = step === '..' ? element?.parent : element && this.#childAt(element, step)
    return element
  }

  #childAt(parent: XmlElement, step: string): XmlElement | undefined {
    let children = this.#childrenByStep.get(parent)
    if (children === undefined) {
      children = new Map()
      const counts = new Map<string, number>()
      for (const child of parent.elements) {
        counts.set(child.name, (counts.get(child.name) ?? 0) + 1)
        children.set(`${child.name}[${counts.get(child.name)}]`, child)
      }
      this.#childrenByStep.set(parent, children)
    }
    return children.get(step.endsWith(']') ? step : `${step}[1]`)
  }
}

interface Children {
  readonly fields: readonly XmlElement[]
  readonly items: readonly XmlElement[]
  /** The element that says how many items follow. */
  readonly size?: XmlElement | undefined
}

/** XML does not mark a collection. Its items are recognized by their names, which are those of classes. */
function splitChildren({ elements }: XmlElement): Children {
  const items = elements.filter(({ name, elements }) => !(name === 'comparator' && elements.length === 0))
  return items.every(isItem) ? { fields: [], items } : { fields: elements, items: [] }
}

/** A class with `writeObject` has an element for each class in its hierarchy, with its fields in `default`, and then what it has written. */
function readCustomForm({ elements: classes }: XmlElement): Children {
  const fieldsOf = ({ name, elements }: XmlElement) =>
    (elements.find(child => child.name === 'default')?.elements ?? []).filter(field =>
      // The other fields of the JDK's collections and addresses describe their structure.
      name.startsWith('java.util.')
        ? WRAPPED_FIELDS.includes(field.name)
        : !(name.startsWith('java.net.') && field.name === 'family')
    )
  const written = classes.flatMap(({ elements }) => elements.filter(({ name }) => name !== 'default'))
  const [first, ...rest] = written
  const count = first?.name === 'int' ? Number(first.texts[0]?.text) : undefined
  const hasSize =
    count !== undefined &&
    [count, 2 * count].includes(rest.length) &&
    rest.every(({ parent }) => parent === first!.parent)
  return {
    fields: classes.flatMap(fieldsOf),
    items: hasSize ? rest : written,
    size: hasSize ? first : undefined
  }
}

function isItem({ name }: XmlElement): boolean {
  return ITEM_ALIAS.test(name) || JAVA_CLASS.test(decodeName(name))
}

function immutableTagOf({ name, elements: [defaults] }: XmlElement): string | undefined {
  return name === IMMUTABLE.name ? defaults?.elements[0]?.texts[0]?.text : undefined
}

function classOf({ name, attributes }: XmlElement): string {
  return (attributes.get('resolves-to') ?? attributes.get('class'))?.text ?? decodeName(name)
}

/** XStream writes `_` as `__`, and `$` as `_-`. */
function decodeName(name: string): string {
  return name.replace(/_[_-]/g, pair => (pair === '__' ? '_' : '$'))
}

function memberOfText(name: string, text: XmlText): Member {
  const value = scalar(text, text.text)
  return {
    name: decodeName(name),
    value: text.isComment ? { ...value, write: () => value.write('') } : value
  }
}

/** XML has no types, so the text decides whether it counts as a number. */
function scalar({ start, end }: Span, text: string): Value {
  const write = (text: string) => ({ start, end, text: escapeText(text) })
  return {
    start,
    end,
    text,
    kind: NUMBER.test(text) ? 'number' : text === 'true' || text === 'false' ? 'boolean' : 'string',
    members: [],
    write,
    remove: () => undefined,
    replace: ({ value }) =>
      ['string', 'number', 'boolean'].includes(value.kind) ? [write(value.text)] : undefined
  }
}

function escapeText(text: string): string {
  return text.replace(/[&<>"'\r]/g, character => ESCAPES[character]!)
}

function descendantsOf(root: XmlElement): XmlElement[] {
  const all = [root]
  for (const { elements } of all) for (const child of elements) all.push(child)
  return all
}
