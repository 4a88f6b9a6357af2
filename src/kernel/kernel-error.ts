import { KERNEL_ERRORS, type KernelErrorCode } from './kernel-error-table.js'

type Placeholder<Text> = Text extends `${string}{${infer Name}}${infer Rest}`
  ? Word<Name> | Placeholder<Rest>
  : never
/** Braces around several words are code in a remedy, and no placeholder. */
type Word<Name> = Name extends `${string} ${string}` ? never : Name

/** The values for the placeholders in the sentence and the remedy of a code. */
export type KernelErrorValues<Code extends KernelErrorCode> = Readonly<
  Record<Placeholder<(typeof KERNEL_ERRORS)[Code]['sentence' | 'remedy']>, string>
>

/** The server cannot start, or a plugin did not stop well. The message is complete: what, where, what to do. */
export class KernelError<Code extends KernelErrorCode = KernelErrorCode> extends Error {
  override readonly name = 'KernelError'

  constructor(
    readonly code: Code,
    values: KernelErrorValues<Code>,
    options?: { cause?: unknown; advice?: string | undefined }
  ) {
    const sentence = fill(KERNEL_ERRORS[code].sentence, values)
    const remedy = fill(KERNEL_ERRORS[code].remedy, values)
    super(`[${code}] ${sentence} ${remedy} ${options?.advice ?? ''}`.trimEnd(), options)
  }
}

/** The message of an error as part of a sentence: only its first line, without the full stop. */
export function reasonOf(error: unknown): string {
  const text = error instanceof Error ? error.message || error.name : String(error)
  return text.trim().split('\n', 1)[0]!.replace(/\.$/, '')
}

function fill(template: string, values: Readonly<Record<string, string>>): string {
  return template.replace(/\{(\w+)\}/g, (written, name: string) => values[name] ?? written)
}
