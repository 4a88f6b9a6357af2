/** Escapes text for use in a regular expression. Paths need this, because the path of the checkout can contain any character. */
export function escapeRegExp(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}
