/** What `bin/run.js` runs. V8 compiles this file at every start, so it imports little. */
import { Script } from 'node:vm'
import type * as Cli from '../run-cli.ts'
import { BundleLoader } from './bundle-loader.ts'
import { readStoredCode, storeCode } from './stored-code.ts'

/** Runs a command line with the stored code of its command, and stores the code at the end if some was missing. */
export function start(argv: string[]): Promise<void> {
  const bundle = import.meta.dirname
  const command = commandOf(argv)
  const loader = new BundleLoader(bundle, readStoredCode(bundle, command))
  const isCodeWhole = watchCode()
  process.once('exit', (status) => {
    // A command that failed may not have reached its work.
    if (status === 0 && loader.hasCompiled && isCodeWhole())
      storeCode(bundle, command, () => loader.code())
  })
  return (loader.load('run-cli.cjs') as typeof Cli).runCli(argv)
}

/** A command that only prints its help runs none of its own functions. */
function commandOf(argv: readonly string[]): string {
  const [first = ''] = argv
  if (argv.includes('--help') || argv.includes('-h')) return 'help'
  if (first === '--version' || first === '-v') return 'version'
  return /^[a-z][a-z-]*$/.test(first) ? first : 'help'
}

/**
 * V8 drops the code of functions that have not run for some collections, such as those of the start. And it marks code with its
 * flags, which some commands change. Both show in the code of any script.
 *
 * @returns whether neither has happened since this call
 */
function watchCode(): () => boolean {
  const script = new Script('0')
  const atStart = script.createCachedData()
  return () => script.createCachedData().equals(atStart)
}
