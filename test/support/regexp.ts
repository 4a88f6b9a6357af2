/** A pattern that matches exactly this text. Paths need it: that of the clone can contain any character. */
export function escapeRegExp(text: string): string {
  return text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}
