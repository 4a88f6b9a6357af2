import { KERNEL_ERRORS, type KernelErrorCode } from './kernel-error-table.js'

type Placeholder<Text> = Text extends `${string}{${infer Name}}${infer Rest}`
  ? Word<Name> | Placeholder<Rest>
  : never
/** Excludes names that contain a space. Braces around text with a space are sample code in a remedy, not a placeholder. */
type Word<Name> = Name extends `${string} ${string}` ? never : Name

/** The values needed to fill the placeholders in an error code's message and remedy. */
export type KernelErrorValues<Code extends KernelErrorCode> = Readonly<
  Record<Placeholder<(typeof KERNEL_ERRORS)[Code]['message' | 'remedy']>, string>
>

/** A startup or shutdown failure. Its message includes the error code, what happened and the remedy. */
export class KernelError<Code extends KernelErrorCode = KernelErrorCode> extends Error {
  override readonly name = 'KernelError'

  constructor(
    readonly code: Code,
    values: KernelErrorValues<Code>,
    options?: { cause?: unknown; advice?: string | undefined }
  ) {
    const message = fill(KERNEL_ERRORS[code].message, values)
    const remedy = fill(KERNEL_ERRORS[code].remedy, values)
    super(`[${code}] ${message} ${remedy} ${options?.advice ?? ''}`.trimEnd(), options)
  }
}

/** Wraps an error thrown by a plugin's `preflight`, `start` or `stop`. */
export function pluginError(
  code: 'KERNEL_START_FAILED' | 'KERNEL_STOP_FAILED',
  plugin: string,
  cause: unknown
) {
  return new KernelError(code, { plugin, reason: reasonOf(cause) }, { cause })
}

/** Returns the first line of an error's message without the trailing period, for embedding in another message. */
export function reasonOf(error: unknown): string {
  const text = error instanceof Error ? String(error.message || error.name) : toText(error)
  return text.trim().split('\n', 1)[0]!.replace(/\.$/, '')
}

/** A plugin may throw anything, including an object that cannot be converted. */
function toText(value: unknown): string {
  try {
    return String(value)
  } catch {
    return typeof value
  }
}

function fill(template: string, values: Readonly<Record<string, string>>): string {
  return template.replace(/\{(\w+)\}/g, (written, name: string) => values[name] ?? written)
}
