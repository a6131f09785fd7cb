import { build, type Plugin } from 'esbuild'
import { readFileSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { temporaryDir } from './temporary.ts'

const ROOT = fileURLToPath(new URL('../../..', import.meta.url))

/** Modules find files of the project by their own place, which is not that of the bundle. */
const keepPlaces: Plugin = {
  name: 'keep-places',
  setup(run) {
    run.onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const place = JSON.stringify(pathToFileURL(path).href)
      return {
        contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', place),
        loader: 'ts',
      }
    })
  },
}

/**
 * A script and what it imports of the sources as one file, alone in a directory: it loads in a tenth of the time that the
 * sources take.
 *
 * @param script path below the project's directory
 */
export async function bundledScript(script: string): Promise<string> {
  return (await bundledScripts([script]))(script)
}

/**
 * Bundles scripts with different names at once, so that the sources which they share are parsed once.
 *
 * @returns a function that gives the file of each script
 */
export async function bundledScripts(
  scripts: readonly string[],
): Promise<(script: string) => string> {
  const outdir = temporaryDir()
  symlinkSync(join(ROOT, 'node_modules'), join(outdir, 'node_modules'), 'dir')
  const stemOf = (script: string): string => join(basename(script, '.ts'), 'script')
  await build({
    entryPoints: scripts.map((script) => ({ in: join(ROOT, script), out: stemOf(script) })),
    outdir,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    plugins: [keepPlaces],
  })
  return (script) => join(outdir, `${stemOf(script)}.mjs`)
}
