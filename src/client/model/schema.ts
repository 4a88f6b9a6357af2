import type { Awaitable } from '../types.js'

/** A schema of Zod, Valibot, ArkType, Yup or another library: the part of Standard Schema 1 (https://standardschema.dev) that is used here. */
export interface StandardSchema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Awaitable<Validation<NoInfer<Output>>>
    readonly types?: { readonly input: Input; readonly output: Output } | undefined
  }
}

type Validation<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly Issue[] }

interface Issue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

const DESCRIBED_ISSUES_MAX = 5

/** Returns the schema's output for a value, or throws a `TypeError` whose message `explain` makes from the issues. */
export function validate<Output>(
  schema: StandardSchema<unknown, Output>,
  value: unknown,
  explain: (issues: string) => string
): Awaitable<Output> {
  return andThen(schema['~standard'].validate(value), result => {
    if (!result.issues) return result.value
    throw new TypeError(explain(result.issues.slice(0, DESCRIBED_ISSUES_MAX).map(describe).join('; ')))
  })
}

/** Like `then`, but continues at once if `value` is not a promise. Few schemas are asynchronous, and a history can be long. */
export function andThen<T, Result>(value: Awaitable<T>, next: (value: T) => Result): Awaitable<Result> {
  return isPromise(value) ? value.then(next) : next(value)
}

export function isPromise<T>(value: Awaitable<T>): value is PromiseLike<T> {
  return typeof (value as PromiseLike<T> | undefined)?.then === 'function'
}

function describe({ message, path = [] }: Issue): string {
  const keys = Array.from(path, step => String(typeof step === 'object' ? step.key : step))
  return keys.length === 0 ? message : `${keys.join('.')}: ${message}`
}
