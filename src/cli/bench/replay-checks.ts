/**
 * Checks the command line of `bench write LOG`, which replays the records of an existing log in
 * place of generated ones.
 */
import { dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { isPartitionName } from '../../sources/locate/destinations/append-destination.ts'
import { inputError, Inputs } from '../../sources/locate/destinations/inputs.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'

/** The flags that describe generated records. */
const GENERATED_RECORD_FLAGS = [
  'record-size',
  'records-per-batch',
  'payload-file',
  'keys',
  'header',
]

/**
 * Throws InvalidArgumentError if a flag for generated records was typed, because the replayed log
 * decides the records and their batches.
 */
export function refuseRecordFlags(isTyped: (name: string) => boolean): void {
  const name = GENERATED_RECORD_FLAGS.find(isTyped)
  if (name !== undefined)
    throw new InvalidArgumentError(
      `--${name} cannot be given with a log, whose records and batches are replayed as they are`,
    )
}

/**
 * Throws InvalidArgumentError if `dir`, where the benchmark would write, is inside the partition
 * that it replays.
 */
export function refuseDirInLog(dir: string, source: Source): void {
  const logs = new Inputs(
    source.named
      .flatMap((found) =>
        found.kind === 'file' && !isPartitionName(found.partition.dir) ? [] : partitionsAt(found),
      )
      .map((each) => each.dir),
  )
  for (let path = resolve(dir); path !== dirname(path); path = dirname(path))
    if (logs.includes(path)) throw inputError(path, 'give a --dir outside the log')
}
