/** Markup that is put into a page without escaping. */
export class Html {
  constructor(readonly text: string) {}
}

/** `false` and undefined give no text, for optional parts. */
type Value = Html | string | number | false | undefined | readonly Value[]

/** Template tag for markup. Escapes all values except `Html`, so that names cannot inject markup. */
export function html(parts: TemplateStringsArray, ...values: readonly Value[]): Html {
  return new Html(parts.reduce((text, part, i) => `${text}${render(values[i - 1])}${part}`))
}

function render(value: Value): string {
  if (value === undefined || value === false) return ''
  if (value instanceof Html) return value.text
  if (typeof value === 'object') return value.map(render).join('')
  return String(value).replace(/[&<>"']/g, character => `&#${character.charCodeAt(0)};`)
}
