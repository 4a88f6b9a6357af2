/** The default limits of DCB contexts, for tests that create an event store without properties. */
export const TAG_LIMITS = {
  eventTagsMax: 1000,
  transactionTagsMax: 200_000,
  tagBytesMax: 65_536,
  criteriaTermsMax: 10_000
}
