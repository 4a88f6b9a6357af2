/** Markup that is inserted into a page without escaping. */
export class Html {
  constructor(readonly text: string) {}
}

/** `false` and undefined render as nothing, which allows conditional content. */
type Value = Html | string | number | false | undefined | readonly Value[]

/** A template tag for markup. Escapes every value that is not `Html`, which prevents injection. */
export function html(strings: TemplateStringsArray, ...values: readonly Value[]): Html {
  return new Html(strings.reduce((text, next, i) => `${text}${render(values[i - 1])}${next}`))
}

function render(value: Value): string {
  if (value === undefined || value === false) return ''
  if (value instanceof Html) return value.text
  if (typeof value === 'object') return value.map(render).join('')
  return String(value).replace(/[&<>"']/g, character => `&#${character.charCodeAt(0)};`)
}
