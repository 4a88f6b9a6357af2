/** Identifies a service or an extension point. Tokens with the same name are equal, even across copies of this package. */
export type Token<T> = symbol & { readonly __service?: T }

/** Creates a token. `name` has the form `area/Service@major`, such as `storage/KeyValueStore@1`. */
export function token<T>(name: string): Token<T> {
  return Symbol.for(`myelin:${name}`) as Token<T>
}

/** Returns the full name of a token, such as `storage/KeyValueStore@1`. */
export function tokenName(token: Token<unknown>): string {
  return (token.description ?? '').replace(/^myelin:/, '')
}

/** Returns the short name of a token, such as `KeyValueStore`, as operators write it in `myelin.services.KeyValueStore`. */
export function serviceName(token: Token<unknown>): string {
  return tokenName(token).replace(/^.*\//, '').replace(/@\d+$/, '')
}
