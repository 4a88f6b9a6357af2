import { ServerError } from '../../../../../src/wire/index.js'

/**
 * Maximum length of a string that a query builds, in UTF-16 code units. V8 allocates one large string even beyond its heap limit, so that
 * limit alone would let a short query take a gigabyte.
 */
const TEXT_LENGTH_MAX = 32 * 1024 * 1024

/** Throws AXONIQ-2002 if a query may not build a string of this length. Call it before building the string. */
export function checkTextLength(length: number): void {
  if (length > TEXT_LENGTH_MAX)
    throw new ServerError(
      'AXONIQ-2002',
      `The query builds a string of more than ${TEXT_LENGTH_MAX} characters. Shorten its inputs with left or substring`
    )
}

/** Renders the items and joins them. Throws AXONIQ-2002 as soon as the result would be too long. */
export function joinTexts<Item>(
  items: Iterable<Item>,
  render: (item: Item) => string,
  delimiter = ','
): string {
  const texts: string[] = []
  let length = -delimiter.length
  for (const item of items) {
    const text = render(item)
    length += delimiter.length + text.length
    checkTextLength(length)
    texts.push(text)
  }
  return texts.join(delimiter)
}
