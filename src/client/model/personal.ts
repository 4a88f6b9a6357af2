/** The personal fields that event definitions declare. */
import { checkArray, checkObject, invalid } from '../check.js'
import type { EventVersion } from './versions.js'

const PATH = /^[^.[\]*']+(\[\*\])*(\.[^.[\]*']+(\[\*\])*)*$/

/** The path of a member of `Data`, such as `email`, `address.city` or `guests[*].name`. The first four steps are checked. */
export type FieldPath<Data, Depth extends unknown[] = []> = unknown extends Data
  ? string
  : Data extends object
    ? { [Key in keyof Data & string]: `${Key}${Within<Data[Key], Depth>}` }[keyof Data & string]
    : never

type Within<Value, Depth extends unknown[]> =
  | ''
  | (Value extends Date
      ? never
      : Value extends object
        ? Depth['length'] extends 3
          ? `${'.' | '[*]'}${string}`
          : Value extends readonly (infer Item)[]
            ? `[*]${Within<Item, [...Depth, 0]>}`
            : `.${FieldPath<Value, [...Depth, 0]>}`
        : never)

/** Checks the paths of the newest version, and that no version was forgotten. An erasure would otherwise leave its data behind. */
export function checkPersonal(versions: readonly EventVersion[]): void {
  const { type, personal = {} } = versions.at(-1)!
  for (const [key, paths] of Object.entries(checkObject(`personal of ${type}`, personal)))
    for (const path of checkArray(`personal.${key} of ${type}`, paths))
      if (typeof path !== 'string' || !PATH.test(path))
        throw invalid(`A personal field of ${type}`, "a path such as 'email' or 'guests[*].name'", path)
  const silent = versions.find(each => each.personal === undefined)
  if (silent !== undefined && versions.some(each => each.personal !== undefined))
    throw new TypeError(
      `Version ${silent.version} of ${silent.type} must declare its personal fields, because another version does. Give its definition the option personal, with {} if it has none`
    )
}
