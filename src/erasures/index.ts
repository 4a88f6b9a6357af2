export { erasureRoute } from './erasure-route.js'
export { ErasureSurvey } from './erasure-survey.js'
export { type CopyListing, CopySource } from './local-copies.js'
