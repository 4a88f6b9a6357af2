/** Identifies a service, which has one provider. Tokens with the same name are equal, even across copies of this package. */
export type Token<T> = symbol & { readonly __service: T }

/** Identifies an extension point, to which any number of plugins contribute. Like tokens, extension points are equal by name. */
export type ExtensionPoint<T> = symbol & { readonly __contribution: T }

const SERVICE_PREFIX = 'myelin:'
const PER_CONTEXT_AREA = 'per-context/'
const EXTENSION_POINT_PREFIX = 'myelin-extension:'

/** Creates a token. `name` has the form `area/Service@major`, such as `storage/KeyValueStore@1`. */
export function token<T>(name: string): Token<T> {
  return Symbol.for(SERVICE_PREFIX + name) as Token<T>
}

/** Creates an extension point. `name` has the same form as that of a token. */
export function extensionPoint<T>(name: string): ExtensionPoint<T> {
  return Symbol.for(EXTENSION_POINT_PREFIX + name) as ExtensionPoint<T>
}

/** Creates the token of a service that exists once for each activation of a plugin in a context. `name` has the form `Service@major`. */
export function perContextToken<T>(name: string): Token<T> {
  return token(PER_CONTEXT_AREA + name)
}

export function isPerContextToken(value: symbol): boolean {
  return tokenName(value).startsWith(PER_CONTEXT_AREA)
}

export function isToken(value: unknown): value is Token<unknown> {
  return typeof value === 'symbol' && Symbol.keyFor(value)?.startsWith(SERVICE_PREFIX) === true
}

export function isExtensionPoint(value: unknown): value is ExtensionPoint<unknown> {
  return typeof value === 'symbol' && Symbol.keyFor(value)?.startsWith(EXTENSION_POINT_PREFIX) === true
}

/** Anything that has a name in the container: a token, an extension point or a class. */
type Named = symbol | { readonly name: string }

/** Returns the full name, such as `storage/KeyValueStore@1`. */
export function tokenName(named: Named): string {
  return typeof named === 'symbol' ? (named.description ?? '').replace(/^[^:]*:/, '') : named.name
}

/** Returns the full name without the major version, such as `storage/KeyValueStore`. */
export function unversionedName(named: Named): string {
  return tokenName(named).replace(/@\d+$/, '')
}

/** Returns the short name, such as `KeyValueStore`, as operators write it in `myelin.services.KeyValueStore`. */
export function serviceName(named: Named): string {
  return unversionedName(named).replace(/^.*\//, '')
}
