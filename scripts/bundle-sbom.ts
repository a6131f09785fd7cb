import type { Metafile } from 'esbuild'
import { execFileSync } from 'node:child_process'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const TOOL = join(ROOT, 'node_modules/@cyclonedx/cyclonedx-esbuild')

/** Where the package has its CycloneDX list. Scanners know the format by the suffix. */
export const SBOM = 'dist/bundle/kafkats.cdx.json'

/**
 * Lists the packages in the bundle of `folder`, which a user's `npm audit` cannot see. It calls CycloneDX's command rather than its
 * esbuild plugin, because the bundle is made in several builds.
 */
export function writeSbom(dir: string, metafile: Metafile): void {
  const { bin } = JSON.parse(readFileSync(join(TOOL, 'package.json'), 'utf8')) as {
    bin: { 'cyclonedx-esbuild': string }
  }
  const output = join(dir, SBOM)
  const input = `${output}.input`
  writeFileSync(input, JSON.stringify(metafile))
  try {
    const argv = [input, '--output-file', output, '--output-reproducible']
    execFileSync(process.execPath, [join(TOOL, bin['cyclonedx-esbuild']), ...argv], {
      cwd: ROOT,
      stdio: 'pipe',
    })
  } finally {
    rmSync(input)
  }
}
