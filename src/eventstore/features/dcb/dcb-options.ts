export interface DcbOptions {
  /** myelin.dcb.max-tags-per-event */
  readonly eventTagsMax: number
  /** myelin.dcb.max-tags-per-transaction */
  readonly transactionTagsMax: number
  /** myelin.dcb.max-tag-size: key and value together. */
  readonly tagBytesMax: number
  /** myelin.dcb.max-criteria-terms */
  readonly criteriaTermsMax: number
}
