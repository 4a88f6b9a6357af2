// Builds the dashboard's browser assets from plugins/add-ons/dashboard/page. Called by `bundle.mjs`.
import { join } from 'node:path'
import { build } from 'esbuild'

const PAGE = 'plugins/add-ons/dashboard/page'

/** Bundles the dashboard. Resolves with esbuild's `metafile`, which lists the bundled libraries. */
export async function bundleDashboard(root, target) {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: ['main.tsx', 'login.ts', 'style.css', 'icon.svg'].map(file => join(root, PAGE, file)),
    outdir: join(target, 'dashboard'),
    loader: { '.svg': 'copy' },
    bundle: true,
    minify: true,
    metafile: true,
    format: 'esm',
    target: ['chrome116', 'firefox128', 'safari17.4'],
    logLevel: 'warning'
  })
  return metafile
}
