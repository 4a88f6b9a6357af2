const COLUMNS =
  'token eventIdentifier aggregateIdentifier aggregateSequenceNumber aggregateType payloadType payloadRevision payloadData timestamp metaData tags'
const OPERATORS = 'and or not in contains last as'
const FUNCTIONS =
  'select groupby sortby limit count min max avg match jsonpath xpath substring left right length upper lower concat formatDate year month week day hour minute'
const KEYWORDS = [...`${COLUMNS} ${OPERATORS}`.split(' '), ...FUNCTIONS.split(' ').map(name => `${name}(`)]

/** Returns `text` as a string literal of the query language. */
export function quote(text: string): string {
  return `"${text.replaceAll('"', '\\"')}"`
}

/**
 * Converts search input to a query. Input without any query operator is treated as an identifier, and the query searches every field that
 * can hold an identifier.
 */
export function toQuery(input: string): string {
  const text = input.trim()
  // A trailing `=` is not an operator, because Base64 identifiers end with it.
  if (text === '' || /["(<>|]|=[^=]|\s=|^last\s|\s(in|contains)\s/i.test(text)) return text
  const conditions = [
    'eventIdentifier =',
    'aggregateIdentifier =',
    'payloadType contains',
    'payloadData contains',
    'metaData contains',
    'concat(tags, " ") contains'
  ]
  return [
    ...conditions.map(condition => `${condition} ${quote(text)}`),
    ...(/^\d+$/.test(text) ? [`token = ${text}`] : [])
  ].join(' or ')
}

/** Returns the completions of the input: for each keyword that matches its last word, the whole input with that word completed. */
export function completions(input: string): string[] {
  const isInString = input.replaceAll('\\"', '').split('"').length % 2 === 0
  const prefix = /\w*$/.exec(input)![0].toLowerCase()
  if (isInString || prefix === '') return []
  return KEYWORDS.filter(word => word.length > prefix.length && word.toLowerCase().startsWith(prefix)).map(
    word => input.slice(0, -prefix.length) + word
  )
}
