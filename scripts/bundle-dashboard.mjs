// Makes the files that browsers load from the sources in plugins/dashboard/page. `bundle.mjs` calls it.
import { join } from 'node:path'
import { build } from 'esbuild'

const PAGE = 'plugins/dashboard/page'

/** Resolves with esbuild's `metafile`, which names the libraries in the files. */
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
