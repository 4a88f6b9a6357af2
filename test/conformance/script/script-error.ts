/** Thrown when a script is invalid or requests something impossible. It indicates a bug in the script, not in the product. */
export class ScriptError extends Error {
  override readonly name = 'ScriptError'
}
