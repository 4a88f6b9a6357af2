import type { MetaDataText } from '../../wire/index.js'

/**
 * Returns the candidates whose tags best match a message's metadata. A tag scores +1 if the metadata has the same value for its key, and -1
 * if the metadata has a different value. Other tags score 0. The best score may be negative.
 */
export function selectBestTagMatches<C>(
  candidates: readonly C[],
  metaData: MetaDataText,
  tagsOf: (candidate: C) => ReadonlyMap<string, string>
): readonly C[] {
  if (candidates.length < 2 || metaData.size === 0) return candidates
  let best = Number.NEGATIVE_INFINITY
  let preferred: C[] = []
  for (const candidate of candidates) {
    const score = scoreTags(tagsOf(candidate), metaData)
    if (score < best) continue
    if (score > best) preferred = []
    best = score
    preferred.push(candidate)
  }
  return preferred
}

function scoreTags(tags: ReadonlyMap<string, string>, metaData: MetaDataText): number {
  let score = 0
  for (const [key, value] of tags) {
    if (metaData.has(key)) score += metaData.get(key) === value ? 1 : -1
  }
  return score
}
