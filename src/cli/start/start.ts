/**
 * The file that `bin/run.js` runs. It loads the rest of the command line with V8's code cache
 * (cli/start/stored-code.ts). This file itself is compiled at every start, so it must import
 * little.
 */
import { Script } from 'node:vm'
import type * as Cli from '../run-cli.ts'
import { BundleLoader } from './bundle-loader.ts'
import { readStoredCode, storeCode } from './stored-code.ts'

/**
 * Runs a command line with the code cache of its command. If some file had no cached code, the
 * cache is stored anew when the process exits.
 */
export function start(argv: string[]): Promise<void> {
  const bundle = import.meta.dirname
  const command = commandOf(argv)
  const loader = new BundleLoader(bundle, readStoredCode(bundle, command))
  const isCodeWhole = watchCode()
  process.once('exit', (status) => {
    // Store the cache only after a success, because a command that failed may not have run, and so
    // compiled, the functions of its real work.
    if (status === 0 && loader.hasCompiled && isCodeWhole())
      storeCode(bundle, command, () => loader.code())
  })
  return (loader.load('run-cli.cjs') as typeof Cli).runCli(argv)
}

/**
 * Returns the name of the cache for a command line. A command that only prints its help runs none
 * of its own functions, so it uses the cache of `help`.
 */
function commandOf(argv: readonly string[]): string {
  const [first = ''] = argv
  if (argv.includes('--help') || argv.includes('-h')) return 'help'
  if (first === '--version' || first === '-v') return 'version'
  return /^[a-z][a-z-]*$/.test(first) ? first : 'help'
}

/**
 * Watches for the two events after which V8's code is not worth storing. V8 drops the code of
 * functions that have not run for some garbage collections, such as those of the start. It also
 * marks code with its flags, which some commands change. Either event changes the cached data of
 * any script, so a trivial script serves as the probe.
 *
 * @returns a function that tells whether neither event has happened since this call
 */
function watchCode(): () => boolean {
  const script = new Script('0')
  const atStart = script.createCachedData()
  return () => script.createCachedData().equals(atStart)
}
