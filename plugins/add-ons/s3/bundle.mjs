import { REQUIRE_BANNER } from '../../../scripts/packaging/libraries.mjs'

/** The esbuild options for the worker. A file of its own keeps the AWS SDK out of the main thread. */
export default {
  entryPoints: ['plugins/add-ons/s3/worker-main.ts'],
  // The SDK's ES modules, unlike its CommonJS ones, let esbuild drop unused commands.
  mainFields: ['module', 'main'],
  minifyWhitespace: true,
  banner: REQUIRE_BANNER
}
