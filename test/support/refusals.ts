import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import Append from '../../src/commands/append.ts'
import Compact from '../../src/commands/compact.ts'
import Recover from '../../src/commands/recover.ts'
import Reindex from '../../src/commands/reindex.ts'
import Retain from '../../src/commands/retain.ts'
import Truncate from '../../src/commands/truncate.ts'
import { messageOf } from '../../src/base/platform/system-errors.ts'
import { startBroker } from '../../src/server/index.ts'
import { dirState } from './dirs/state.ts'
import { runCommand, type CommandRun } from './run-command.ts'
import { HARMS, partitionsIn, type Harm } from './dirs/unservable.ts'

/** `reindex` also fails if it has rebuilt other files and left the log damaged, and then says so. */
const refusal = ({ exitStatus, stdout, stderr }: CommandRun): string | undefined =>
  exitStatus === 0 || /no record changed, only /.test(stdout) ? undefined : stderr

/** With it, the commands get as far as their other refusals. */
const CONSENT = '--accept-loss'

/** Each writes to a log directory or one of its partitions. @returns why it refused; undefined if it did its work */
const WRITERS: Readonly<
  Record<string, (logDir: string, partition: string) => Promise<string | undefined>>
> = {
  append: async (_, partition) =>
    refusal(await runCommand(Append, [partition, CONSENT], { stdin: 'a\n' })),
  recover: async (_, partition) => refusal(await runCommand(Recover, [partition, CONSENT])),
  reindex: async (_, partition) => refusal(await runCommand(Reindex, [partition])),
  truncate: async (_, partition) =>
    refusal(await runCommand(Truncate, [partition, '--to-offset', '3', CONSENT])),
  retain: async (_, partition) => refusal(await runCommand(Retain, [partition, CONSENT])),
  compact: async (_, partition) =>
    refusal(await runCommand(Compact, [partition, '--config', 'cleanup.policy=compact', CONSENT])),
}

/** A command that refused a directory and changed it all the same. */
export interface Touched {
  readonly harm: string
  readonly command: string
  readonly why: string
  /** Names of files and directories that differ. */
  readonly changed: readonly string[]
}

/** What a campaign found, and how often commands refused and worked. */
export interface RefusalReport {
  readonly touched: readonly Touched[]
  readonly refused: number
  readonly worked: number
}

/**
 * Harms copies of a log directory in every way and lets every writing command work on each. One that refuses must leave every
 * byte, name and time; so must a broker with the partitions that it cannot open.
 * @param copy where the copies are made
 */
export async function refusalsOf(
  logDir: string,
  copy: string,
  harms: readonly Harm[] = HARMS,
): Promise<RefusalReport> {
  const touched: Touched[] = []
  let refused = 0
  let worked = 0
  const [first] = partitionsIn(logDir)
  if (first === undefined) throw new Error(`${logDir} has no partition`)
  const partition = join(copy, first)
  const prepare = (harm: Harm): ReadonlyMap<string, string> => {
    rmSync(copy, { recursive: true, force: true })
    cpSync(logDir, copy, { recursive: true })
    harm.apply(copy, partition)
    return dirState(copy)
  }
  const compare = (
    harm: Harm,
    command: string,
    before: ReadonlyMap<string, string>,
    why: string,
    concerns: (name: string) => boolean = () => true,
  ): void => {
    refused++
    const after = dirState(copy)
    const names = new Set([...before.keys(), ...after.keys()])
    const changed = [...names].filter(
      (name) => concerns(name) && before.get(name) !== after.get(name),
    )
    if (changed.length > 0) touched.push({ harm: harm.name, command, why, changed })
  }
  for (const harm of harms) {
    for (const [command, run] of Object.entries(WRITERS)) {
      const before = prepare(harm)
      const why = await run(copy, partition)
      if (why === undefined) worked++
      else compare(harm, command, before, why)
    }
    const before = prepare(harm)
    for (const { name, error } of await refusedByBroker(copy)) {
      const concerns = (each: string): boolean => name === undefined || each.split('/')[0] === name
      compare(harm, 'serve', before, messageOf(error), concerns)
    }
  }
  return { touched, refused, worked }
}

/** Starts and stops a broker. @returns the partitions that it could not open, or only its refusal, which has no name */
async function refusedByBroker(
  dir: string,
): Promise<readonly { readonly name?: string; readonly error: unknown }[]> {
  try {
    const broker = await startBroker({ dir })
    const refused = Array.from(broker.logs.offline, ([name, { error }]) => ({ name, error }))
    await broker.close()
    return refused
  } catch (error) {
    return [{ error }]
  }
}
