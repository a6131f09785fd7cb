import { transform, type TransformOptions, version } from 'esbuild'
import { createHash } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Plugin } from 'vitest/config'

const SRC = fileURLToPath(new URL('../../src', import.meta.url))
/** It lies beside `src`, so that the modules find the other files of the project by the same relative paths. */
const COMPILED = join(SRC, '../.compiled')

/**
 * Lets Node load `src` as plain modules, which esbuild compiles when they change. Vitest's own runner is much slower, because it
 * transforms them in every run. Watch mode keeps that runner, to see changes.
 */
export function compiledSources(): Plugin {
  let isCompiled = false
  return {
    name: 'compiled-sources',
    enforce: 'pre',
    config: () => ({ test: { server: { deps: { external: [/\/\.compiled\//] } } } }),
    async configResolved({ test }) {
      isCompiled = test?.watch === false || process.argv.includes('run')
      if (isCompiled) await compileChanges(SRC, COMPILED)
    },
    resolveId(specifier, importer) {
      if (!isCompiled || importer === undefined || !specifier.endsWith('.ts')) return undefined
      const path = specifier.startsWith('file:')
        ? fileURLToPath(specifier)
        : resolve(dirname(importer), specifier)
      const source = [path, join(SRC, '..', specifier)].find((each) => each.startsWith(SRC + sep))
      return source && join(COMPILED, relative(SRC, source).replace(/\.ts$/, '.js'))
    },
  }
}

/** Afterwards `outdir` has a current module for each source, and no other. */
export async function compileChanges(src: string, outdir: string): Promise<void> {
  mkdirSync(outdir, { recursive: true })
  const names = new Set(modulesIn(src, '.ts'))
  for (const name of modulesIn(outdir, '.js')) {
    if (!names.has(name)) rmSync(join(outdir, `${name}.js`), { force: true })
  }
  await Promise.all(
    [...names].map((name) => compile(join(src, `${name}.ts`), join(outdir, `${name}.js`))),
  )
}

function modulesIn(dir: string, extension: string): string[] {
  return readdirSync(dir, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(extension))
    .map((name) => name.slice(0, -extension.length))
}

async function compile(source: string, target: string): Promise<void> {
  const text = readFileSync(source, 'utf8').replace(/('\.\.?\/[^'\n]+)\.ts'/g, "$1.js'")
  const options: TransformOptions = {
    loader: 'ts',
    target: 'node26',
    tsconfigRaw: { compilerOptions: { verbatimModuleSyntax: true } },
    sourcefile: relative(dirname(target), source),
    sourcemap: 'inline',
    sourcesContent: false,
  }
  // The first line of a module tells what it was compiled from.
  const hash = createHash('sha256')
    .update(JSON.stringify([version, options]))
    .update(text)
  const banner = `// ${hash.digest('hex')}`
  if (existsSync(target) && readFileSync(target, 'latin1').startsWith(banner)) return
  const { code } = await transform(text, { ...options, banner })
  mkdirSync(dirname(target), { recursive: true })
  // Another run may be loading the module.
  writeFileSync(`${target}.${process.pid}`, code)
  renameSync(`${target}.${process.pid}`, target)
}
