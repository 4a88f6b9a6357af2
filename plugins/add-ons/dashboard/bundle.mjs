/** The esbuild options for the browser assets. `scripts/bundle.mjs` applies them on top of those for a worker. */
export default {
  entryPoints: ['main.tsx', 'login.ts', 'style.css', 'icon.svg'].map(
    file => `plugins/add-ons/dashboard/page/${file}`
  ),
  outbase: 'plugins/add-ons/dashboard/page',
  outdir: 'dist/bundle/dashboard',
  loader: { '.svg': 'copy' },
  minify: true,
  plugins: [],
  platform: 'browser',
  target: ['chrome116', 'firefox128', 'safari17.4']
}
