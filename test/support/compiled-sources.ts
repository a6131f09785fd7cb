import { build, type Plugin as BuildPlugin } from 'esbuild'
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import type { Plugin } from 'vitest/config'
import { devBundle } from '../../scripts/dev-bundle.js'

const SRC = fileURLToPath(new URL('../../src', import.meta.url))

/**
 * Lets Node load `src` as plain modules, which esbuild compiles once. Vitest's own runner is much slower, because it
 * transforms them one by one. Watch mode keeps that runner, to see changes.
 */
export function compiledSources(): Plugin {
  let compiled: string | undefined
  return {
    name: 'compiled-sources',
    enforce: 'pre',
    async configResolved({ test }) {
      if (test?.watch === false || process.argv.includes('run')) compiled = await compile()
    },
    resolveId(specifier, importer) {
      if (compiled === undefined || importer === undefined || !specifier.endsWith('.ts'))
        return undefined
      const path = specifier.startsWith('file:')
        ? fileURLToPath(specifier)
        : resolve(dirname(importer), specifier)
      const source = [path, join(SRC, '..', specifier)].find((each) => each.startsWith(SRC + sep))
      return source && join(compiled, relative(SRC, source).replace(/\.ts$/, '.js'))
    },
  }
}

/** Beside the bundle of the same sources. Vitest leaves all that is below `node_modules` to Node. */
async function compile(): Promise<string> {
  const dir = join(devBundle(), 'modules')
  if (existsSync(dir)) return dir
  const outdir = `${dir}.${process.pid}`
  const names = readdirSync(SRC, { recursive: true, encoding: 'utf8' })
  await build({
    entryPoints: names.filter((name) => name.endsWith('.ts')).map((name) => join(SRC, name)),
    outdir,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20.19',
    sourcemap: 'inline',
    sourcesContent: false,
    plugins: [oneFileEach],
  })
  try {
    renameSync(outdir, dir)
  } catch {
    // Another run was first.
    rmSync(outdir, { recursive: true })
  }
  return dir
}

const oneFileEach: BuildPlugin = {
  name: 'one-file-each',
  setup(run) {
    run.onResolve({ filter: /./ }, ({ path, kind, resolveDir }) => {
      if (kind === 'entry-point') return undefined
      const isOwn = path.endsWith('.ts')
      if (isOwn || !path.startsWith('.'))
        return { path: path.replace(/\.ts$/, '.js'), external: true }
      return { path: pathToFileURL(resolve(resolveDir, path)).href, external: true }
    })
  },
}
