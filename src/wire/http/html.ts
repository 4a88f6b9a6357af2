/** Markup that is inserted into a page without escaping. */
export class Html {
  constructor(readonly text: string) {}
}

type Value = Html | readonly Html[] | string | number

/** A template tag for markup. Escapes every value that is not `Html`, which prevents injection. */
export function html(strings: TemplateStringsArray, ...values: readonly Value[]): Html {
  return new Html(strings.reduce((text, next, i) => `${text}${render(values[i - 1]!)}${next}`))
}

function render(value: Value): string {
  if (value instanceof Html) return value.text
  if (Array.isArray(value)) return value.map(render).join('')
  return String(value).replace(/[&<>"']/g, character => `&#${character.charCodeAt(0)};`)
}
