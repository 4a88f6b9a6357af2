/** The esbuild options for the evaluator. It starts while a client waits, so it is one file with only the modules that it uses. */
export default { entryPoints: ['plugins/add-ons/search/evaluator-main.ts'] }
