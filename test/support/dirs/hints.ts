import { cpSync, existsSync, rmSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import Adopt from '../../../src/commands/adopt.ts'
import Copy from '../../../src/commands/copy.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Reindex from '../../../src/commands/reindex.ts'
import Verify from '../../../src/commands/verify.ts'
import type { Finding } from '../../../src/sources/finding.ts'
import { parseJsonExact } from '../../../src/render/json.ts'
import { temporaryDir } from './temporary.ts'
import { runCommand, shellWords } from '../run-command.ts'
import { partitionsIn } from './unservable.ts'

const COMMANDS = new Map<string, typeof Recover | typeof Reindex | typeof Adopt>([
  ['adopt', Adopt],
  ['recover', Recover],
  ['reindex', Reindex],
])
/** Names that stand for a directory which is not there yet. */
const NEW_DIRS = ['DIR', 'NEW']
/** What a reader puts in place of a word of a hint. */
const WORDS: Readonly<Record<string, string>> = { N: '1', ID: 'ckmGzLGRTFqDZNZ2RXHV2A' }

/**
 * Does what the hints of `verify` say, each command on a fresh copy. One works if the command ends with status 0, or if what
 * the hint belongs to is gone afterwards: of a log directory other parts may be damaged, too.
 *
 * @param folder a log directory, or a directory with partitions
 * @returns how many commands were run, and those that did not work
 */
export async function followHints(
  dir: string,
): Promise<{ readonly followed: number; readonly failed: readonly string[] }> {
  const trial = new Trial(dir)
  const { copy } = trial
  trial.prepare()
  const failed: string[] = []
  const tried = new Set<string>()
  for (const finding of await findingsIn(copy)) {
    for (const [name = '', ...argv] of commandsIn(finding, copy)) {
      const line = [name, ...argv].join(' ')
      const command = COMMANDS.get(name)
      if (tried.has(line) || command === undefined) continue
      tried.add(line)
      let run = await trial.follow(command, argv)
      // Another partition may have lost records, and the refusal names the way on.
      if (run.stderr.includes('--accept-loss adopts the rest'))
        run = await trial.follow(command, [...argv, '--accept-loss'])
      if (run.exitStatus === 0) continue
      const mended = command === Adopt && existsSync(trial.adopted) ? trial.adopted : copy
      const place = finding.file.replace(copy, mended)
      const left = await findingsIn(mended)
      if (!left.some(({ code, file }) => code === finding.code && file === place)) continue
      failed.push(`${finding.code}: ${line}: ${run.stderr.trim()}`.replaceAll(copy, ''))
    }
  }
  return { followed: tried.size, failed }
}

/**
 * Does what `reindex`, `recover`, `read` and `copy` say on stderr about each partition, each command on a fresh copy. It works if it ends with
 * status 0, or has repaired something beside other damage, and removes no valid record.
 */
export async function followPrintedHints(dir: string): Promise<readonly string[]> {
  const trial = new Trial(dir)
  const { copy } = trial
  const failed: string[] = []
  for (const partition of partitionsIn(dir)) {
    const dir = join(copy, partition)
    const tried = new Set<string>()
    for (const by of [Reindex, Recover, Read, Copy]) {
      const { stderr } = await trial.follow(by, by === Copy ? [dir, 'NEW'] : [dir])
      trial.prepare()
      for (const [name = '', ...argv] of commandsIn({ hint: stderr, file: dir }, copy)) {
        const line = [name, ...argv].join(' ')
        const command = COMMANDS.get(name)
        if (tried.has(line) || command === undefined) continue
        tried.add(line)
        const run = await trial.follow(command, argv)
        const isDone = run.exitStatus === 0 || /no record changed, only /.test(run.stdout)
        if (isDone && !/valid records? (was|were) removed/.test(run.stdout)) continue
        failed.push(`${by.name}: ${line}: ${run.output.trim()}`.replaceAll(copy, ''))
      }
    }
  }
  return failed
}

const RECURSIVE = { recursive: true, force: true } as const

/** A copy of a directory, on which commands are tried, each as if it were the first. */
class Trial {
  readonly #folder: string
  readonly #parent = temporaryDir()
  readonly copy = join(this.#parent, 'copy')
  /** `adopt` leaves the copy as it is, and makes this directory. */
  readonly adopted = join(this.#parent, 'NEW')

  constructor(dir: string) {
    this.#folder = dir
  }

  prepare(): void {
    for (const name of ['copy', ...NEW_DIRS]) rmSync(join(this.#parent, name), RECURSIVE)
    cpSync(this.#folder, this.copy, RECURSIVE)
  }

  follow(
    command: Parameters<typeof runCommand>[0],
    argv: readonly string[],
  ): ReturnType<typeof runCommand> {
    this.prepare()
    const given = argv.map((word) => (NEW_DIRS.includes(word) ? join(this.#parent, word) : word))
    return runCommand(command, given)
  }
}

async function findingsIn(path: string): Promise<readonly Finding[]> {
  const { stdout } = await runCommand(Verify, [path, '--json'])
  return (parseJsonExact(stdout) as { readonly findings: readonly Finding[] }).findings
}

/** The command lines of a hint; one without a path is for the directory that the finding is about. */
function commandsIn(
  { hint = '', file }: Pick<Finding, 'hint' | 'file'>,
  logDir: string,
): readonly string[][] {
  return [...hint.matchAll(/"kafkats ([^"]+)"( on the log directory)?/g)]
    // These directories have no replica. The tests of "recover --from" follow that hint.
    .filter(([line]) => !line.includes('--from REPLICA'))
    .map(([, line = '', onLogDir]) => {
      const [name = '', ...words] = shellWords(line).map((word) => WORDS[word] ?? word)
      if (words[0] !== undefined && !words[0].startsWith('--')) return [name, ...words]
      const isDirectory = statSync(file, { throwIfNoEntry: false })?.isDirectory() === true
      const partition = isDirectory ? file : dirname(file)
      return [name, onLogDir === undefined ? partition : logDir, ...words]
    })
}
