import { REQUIRE_BANNER } from '../../../scripts/packaging/libraries.mjs'

/** The esbuild options for an eraser process. It starts while a client waits, so it is one file with only the modules that it uses. */
export default {
  entryPoints: ['plugins/add-ons/erase/eraser-main.ts'],
  // The main file of jsonc-parser is UMD, whose `require` calls esbuild cannot follow.
  mainFields: ['module', 'main'],
  minifyWhitespace: true,
  banner: REQUIRE_BANNER
}
