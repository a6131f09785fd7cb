import { accessSync, constants, readdirSync } from 'node:fs'
import { basename } from 'node:path'
import { IS_BUNDLED, packagedFile } from '../../base/platform/packaged-files.ts'
import type { CodeStatus } from '../../render/version.ts'
import { BundleLoader } from './bundle-loader.ts'
import { CODE_SUFFIX, ownsBundle, readStoredCode } from './stored-code.ts'

/**
 * Finds out for `kafkats version --verbose` which commands have a code cache that V8 accepts
 * (cli/start/stored-code.ts), and whether this user can store one. Each cache is tested as the
 * start of its command would load it.
 */
export function findCodeStatus(): CodeStatus {
  // A run from the TypeScript sources, or with DEBUG set, uses Node's own loader and no such cache.
  if (!IS_BUNDLED || process.env['DEBUG']) return { commands: [], canStore: false }
  const bundle = packagedFile('dist/bundle')
  const files = readdirSync(bundle).filter((name) => name.endsWith(CODE_SUFFIX))
  const commands = files.map((name) => basename(name, CODE_SUFFIX)).sort()
  return {
    commands: commands.filter((command) => fits(bundle, command)),
    canStore: ownsBundle(bundle) && succeeds(() => accessSync(bundle, constants.W_OK)),
  }
}

function fits(bundle: string, command: string): boolean {
  const stored = readStoredCode(bundle, command)
  const loader = new BundleLoader(bundle, stored)
  return stored.size > 0 && succeeds(() => stored.keys().every((name) => loader.fits(name)))
}

function succeeds(work: () => boolean | void): boolean {
  try {
    return work() !== false
  } catch {
    return false
  }
}
