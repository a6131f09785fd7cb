/** Bundles a program with webpack and esbuild against an installed kafkats, as docs/library.md describes, and runs it. */
import { build } from 'esbuild'
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import webpack from 'webpack'

const FILES = {
  'required.cjs': `module.exports = [
    require('kafkats').openLog,
    require('kafkats/operations').verify,
    require('kafkats/server').startBroker,
  ]`,
  'app.mjs': `
    import assert from 'node:assert/strict'
    import { openLog } from 'kafkats'
    import { verify } from 'kafkats/operations'
    import { startBroker } from 'kafkats/server'
    import required from './required.cjs'
    assert.deepEqual(required, [openLog, verify, startBroker])
    openLog('events-0').then(async (log) => {
      await log.append({ value: 'paid' })
      for await (const { value } of log.read()) console.log(String(value))
      await log.close()
      assert((await verify('events-0')).ok)
    })`,
}

interface Job {
  readonly project: string
  /** It gets `app.cjs`. */
  readonly outdir: string
  readonly isExternal: boolean
}

async function withWebpack({ project, outdir, isExternal }: Job): Promise<void> {
  const compiler = webpack({
    context: project,
    mode: 'production',
    target: 'node',
    entry: './app.mjs',
    output: { path: outdir, filename: 'app.cjs' },
    // Minifying would take most of the time.
    optimization: { minimize: false },
    ...(isExternal && { externals: /^kafkats\b/, externalsType: 'commonjs' }),
  })
  const stats = await promisify(compiler.run.bind(compiler))()
  assert(stats?.hasErrors() === false && !stats.hasWarnings(), stats?.toString('errors-warnings'))
}

async function withEsbuild({ project, outdir, isExternal }: Job): Promise<void> {
  await build({
    absWorkingDir: project,
    bundle: true,
    platform: 'node',
    entryPoints: ['app.mjs'],
    outfile: join(outdir, 'app.cjs'),
    external: isExternal ? ['kafkats'] : [],
    logLevel: 'error',
  })
}

/**
 * @param project has kafkats in its `node_modules`
 * @param elsewhere a directory from which no kafkats can be found
 */
export async function checkBundlers(project: string, elsewhere: string): Promise<void> {
  for (const [name, text] of Object.entries(FILES)) writeFileSync(join(project, name), text)
  for (const [bundler, bundle] of Object.entries({ webpack: withWebpack, esbuild: withEsbuild })) {
    for (const isExternal of [false, true]) {
      const startMs = Date.now()
      const outdir = mkdtempSync(join(isExternal ? project : elsewhere, bundler))
      await bundle({ project, outdir, isExternal })
      // webpack remembers where the package was, which is of no use on another host.
      if (!isExternal) renameSync(project, `${project}-away`)
      const { stdout, stderr, status } = spawnSync(process.execPath, ['app.cjs'], {
        cwd: outdir,
        encoding: 'utf8',
      })
      if (!isExternal) renameSync(`${project}-away`, project)
      assert.deepEqual({ stdout, status }, { stdout: 'paid\n', status: 0 }, stderr)
      assert.equal(stderr.includes('KAFKATS_BUNDLED'), !isExternal, stderr)
      const way = isExternal ? 'external' : 'bundled'
      console.log(`${bundler}, kafkats ${way}: works, ${Date.now() - startMs} ms`)
    }
  }
}
